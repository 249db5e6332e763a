import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Project, ProjectRevision } from '../model/project.ts';
import { isUpgraded } from '../model/releases.ts';
import type { UnitState } from '../model/unit-state.ts';
import type { Unit } from '../model/unit.ts';
import { processActivityOf } from '../status/activity.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import { templateOf } from '../unit-file/unit-name.ts';
import { isDroppedByRevision } from './pending-writes.ts';

/** The units that decide whether a rollout is complete. */
export interface RolloutScope {
  /** The units written since the last completed revision, including by superseded rollouts. */
  readonly changed: readonly Unit[];
  /** The dropped units that still have to be destroyed. */
  readonly toDestroy: readonly Unit[];
  /** The dropped units that are destroyed, but may still be running. */
  readonly destroyed: readonly string[];
}

export function rolloutScope(
  { units }: Pick<ClusterSnapshot, 'units'>,
  project: Project,
  revision: ProjectRevision,
): RolloutScope {
  const lastDone = lastCompletedRevision(project, revision);
  const changed: Unit[] = [];
  const toDestroy: Unit[] = [];
  for (const unit of units.values()) {
    if (unit.project?.name !== project.name) continue;
    const removal = isDroppedByRevision(revision, unit)
      ? revision.dropped.get(unit.name)
      : undefined;
    const isWanted =
      revision.units.has(unit.name) || revision.units.has(templateOf(unit.name) ?? '');
    if (revision.units.size === 0 || (removal ?? 'never') !== 'never') toDestroy.push(unit);
    else if (removal === undefined && isWanted && unit.project.revision > lastDone)
      changed.push(unit);
  }
  const destroyed = [...revision.dropped]
    .filter(([name, removal]) => removal !== 'never' && !units.has(name))
    .map(([name]) => name);
  return { changed, toDestroy, destroyed };
}

/**
 * Returns the dropped jobs that a timer or another unit has started, and that are still at work.
 * They may finish, unless the whole project is destroyed. A launched job is not among them, because
 * deleting its file is a way to end one that hangs.
 */
export function runningDroppedJobs(
  snapshot: ClusterSnapshot,
  revision: ProjectRevision,
  { toDestroy }: RolloutScope,
): Unit[] {
  if (revision.units.size === 0 || !isUpgraded(snapshot)) return [];
  const isAtWork = (state: UnitState): boolean =>
    processActivityOf(state) === 'starting' &&
    snapshot.machines.get(state.machine)?.awaySince === null;
  return toDestroy.filter(
    ({ name, hash, desiredState }) =>
      desiredState === 'loaded' &&
      snapshot.states.get(name)?.values().some(isAtWork) === true &&
      unitFactsIn(snapshot, name, hash).isOneshot,
  );
}

/** Returns the number of the last completed revision before this one, or 0 if there is none. */
export function lastCompletedRevision(
  { done }: Project,
  revision: Pick<ProjectRevision, 'number'>,
): number {
  return done.findLast((number) => number < revision.number) ?? 0;
}
