import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { ProjectRevision } from '../model/project.ts';
import type { Revision } from '../model/unit.ts';
import { dueUnitWrites, currentProjectRevision } from '../projects/pending-writes.ts';
import type { DueUnitWrite } from '../projects/pending-writes.ts';
import { rolloutScope } from '../projects/rollout-scope.ts';
import { isRestorePending, wasWrittenDuringHold } from '../recovery/restore.ts';

/** What the project undos that were requested during the hold will do once the hold ends. */
export interface PendingProjectUndos {
  /** The names of the undone projects, sorted. */
  readonly projects: readonly string[];
  /** The units that get another file or state, by name. */
  readonly changed: ReadonlyMap<string, DueUnitWrite>;
  /** The units that are destroyed, unless they are kept. */
  readonly pruned: ReadonlySet<string>;
}

/** Finds the undos that wait for the end of the hold. The result is empty outside of a hold. */
export function undosPendingInHold(snapshot: ClusterSnapshot): PendingProjectUndos {
  const projects: string[] = [];
  const changed = new Map<string, DueUnitWrite>();
  const pruned = new Set<string>();
  for (const project of isRestorePending(snapshot.restore) ? snapshot.projects.values() : []) {
    const revision = currentProjectRevision(snapshot, project);
    if (revision === null || !wasWrittenDuringHold(snapshot.restore, revision.createRevision))
      continue;
    projects.push(project.name);
    for (const due of dueUnitWrites(snapshot, project, revision).due) {
      if (due.current?.hash !== due.hash || due.current.desiredState !== due.desiredState)
        changed.set(due.name, due);
    }
    for (const { name } of rolloutScope(snapshot, project, revision).toDestroy) pruned.add(name);
  }
  return { projects: projects.sort(), changed, pruned };
}

/**
 * Returns the etcd revision at which a project revision counts as requested. An undo during the
 * hold only picks among the backup's revisions, so it counts as older than all kept units and all
 * stops during the hold.
 */
export function revisionRequestedAt(
  { restore }: ClusterSnapshot,
  { createRevision }: ProjectRevision,
): Revision {
  return wasWrittenDuringHold(restore, createRevision) ? 0 : createRevision;
}
