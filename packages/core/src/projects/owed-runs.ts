import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Project, ProjectRevision } from '../model/project.ts';
import { lastCompleted } from './rollout-scope.ts';
import type { RolloutScope } from './rollout-scope.ts';
import { unitProgress } from './unit-progress.ts';
import { storedFacts } from '../unit-facts/unit-facts.ts';

/**
 * A rollout passes over a unit that was stopped by hand, or that no agent has. This finds those that
 * have to run nevertheless: a oneshot that others come after, such as a migration, and a new unit
 * that may be the successor of one that is to be destroyed.
 * @returns unit → why the rollout waits for it
 */
export function owedRuns(
  snapshot: ClusterSnapshot,
  project: Project,
  revision: ProjectRevision,
  { toDestroy: [doomed] }: RolloutScope,
): ReadonlyMap<string, string> {
  const lastDone = lastCompleted(project, revision);
  const known = snapshot.projectRevisions.get(project.name)?.get(lastDone)?.units;
  const owed = new Map<string, string>();
  let predecessors: ReadonlySet<string> | undefined;
  for (const [name, { hash, desiredState, since }] of revision.units) {
    if (since <= lastDone || since > project.written || desiredState !== 'launched') continue;
    const why = whyPassedOver(snapshot, name);
    if (why === null) continue;
    const {
      isOneshot,
      order: { before },
    } = storedFacts(snapshot, name, hash);
    predecessors ??= namedInAfter(snapshot, revision);
    if (
      isOneshot &&
      (predecessors.has(name) || before.some((later) => revision.units.has(later)))
    ) {
      owed.set(name, `${why}, and it has to end well first`);
    } else if (doomed !== undefined && known?.has(name) !== true) {
      owed.set(name, `${why}, and it has to run before ${doomed.name} is destroyed`);
    }
  }
  return owed;
}

function whyPassedOver(snapshot: ClusterSnapshot, name: string): string | null {
  const unit = snapshot.units.get(name);
  if (unit === undefined) return 'it was destroyed';
  if (unit.desiredState !== 'launched') return 'it was stopped';
  const { state, reason } = unitProgress(snapshot, unit);
  return state === 'skipped' ? reason : null;
}

function namedInAfter(snapshot: ClusterSnapshot, { units }: ProjectRevision): ReadonlySet<string> {
  return new Set(
    [...units].flatMap(([name, { hash }]) => storedFacts(snapshot, name, hash).order.after),
  );
}
