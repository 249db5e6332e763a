import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { movesUnderWay } from '../model/move.ts';
import type { Project, ProjectRevision } from '../model/project.ts';
import type { Unit } from '../model/unit.ts';
import { templateOf } from '../unit-file/unit-name.ts';
import { isDropped } from './due-units.ts';
import { heirsOf } from './heirs.ts';
import { heirPreparation, unitProgress } from './unit-progress.ts';

/** The units that decide whether a rollout is complete. */
export interface RolloutScope {
  /** Written since the last completed revision, so also by rollouts that this one took over. */
  readonly changed: readonly Unit[];
  /** Still to be destroyed. */
  readonly toDestroy: readonly Unit[];
  /** Destroyed, but perhaps still running. */
  readonly destroyed: readonly string[];
}

export function rolloutScope(
  { units }: Pick<ClusterSnapshot, 'units'>,
  project: Project,
  revision: ProjectRevision,
): RolloutScope {
  const lastDone = lastCompleted(project, revision);
  const changed: Unit[] = [];
  const toDestroy: Unit[] = [];
  for (const unit of units.values()) {
    if (unit.project?.name !== project.name) continue;
    const removal = isDropped(revision, unit) ? revision.dropped.get(unit.name) : undefined;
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
 * Whether a unit is destroyed before the others are up: one of them needs its place or its data, or it
 * is an instance that is down and would use up their `MaxUnavailable=` for ever.
 */
export function goesEarly(
  snapshot: ClusterSnapshot,
  revision: ProjectRevision,
  unit: Unit,
): boolean {
  const { name, desiredState } = unit;
  const heirs = heirsOf(snapshot, name).filter((heir) => revision.units.has(heir));
  if (heirs.length > 0) {
    const waiting = heirs
      .flatMap((heir) => snapshot.units.get(heir) ?? [])
      .filter((heir) => heir.desiredState !== 'inactive');
    // Nothing is stopped for an heir whose image or credential cannot be had.
    return waiting.length > 0 && waiting.every((heir) => heirPreparation(snapshot, heir) === null);
  }
  if (revision.dropped.get(name) === 'first') {
    // The unit that needs the place may itself wait for another one, which can still fail.
    const unwritten = snapshot.projects.get(revision.project)?.unwritten ?? [];
    const waiting = new Set(unwritten);
    return revision.needRoom.some((each) => !waiting.has(each));
  }
  if (desiredState !== 'launched' || !revision.units.has(templateOf(name) ?? '')) return false;
  if (movesUnderWay(snapshot.moves).some(({ units }) => units.includes(name))) return false;
  const { state } = unitProgress(snapshot, unit);
  return state === 'failed' || state === 'unplaced';
}

/** The last completed revision before this one. 0: there is none. */
export function lastCompleted({ done }: Project, revision: ProjectRevision): number {
  return done.findLast((number) => number < revision.number) ?? 0;
}
