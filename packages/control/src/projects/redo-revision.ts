import { currentProjectRevision, isRolledOut } from '@muster/core/projects/pending-writes';
import type { ProjectAppliedBody } from '@muster/protocol/bodies';
import { applyProject, currentSnapshot } from './apply-project.ts';
import type { ProjectApplyContext } from './apply-project.ts';

/**
 * Deploys the revision that the leader has just rolled back again, as a new one. Returns null if
 * there is none. Whoever retries an unfinished rollback does not want the failed code back.
 */
export async function redoUndoneRevision(
  writer: ProjectApplyContext,
  name: string,
): Promise<ProjectAppliedBody | null> {
  const snapshot = await currentSnapshot(writer, name);
  const project = snapshot.projects.get(name);
  if (project === undefined || !isRolledOut(project)) return null;
  const failed = currentProjectRevision(snapshot, project)?.undoes?.number;
  if (failed === undefined) return null;
  return applyProject(writer, name, { undo: failed, base: project.revision, isRedo: true });
}
