/*
 * Decides whether a launched unit went down with another one, and when it may start again. systemd
 * does not say why it stops a unit, so the reason follows from what its dependencies did meanwhile.
 */

import type { TakenDown } from '@muster/core/interfaces/local-state';
import { skippedStartResult } from '@muster/core/interfaces/systemd';
import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import type { StopGraph } from '@muster/core/unit-facts/stop-graph';
import { isRunningOrChanging } from './predicates.ts';
import type { UnitInput } from './unit-task.ts';

export interface RelatedUnits {
  readonly graph: StopGraph;
  readonly inputs: ReadonlyMap<string, UnitInput>;
  readonly listed: ReadonlyMap<string, LoadedUnit>;
}

/** The events since a unit was last seen up. */
interface EventsSinceUp {
  /** The list of units at that time. Null if an earlier musterd saw it. */
  readonly before: ReadonlyMap<string, LoadedUnit> | null;
  /** The units that have started since. */
  readonly started: ReadonlySet<string>;
  /** The units for which the agent has requested a job that runs or has just ended. */
  readonly requested: ReadonlySet<string>;
}

/** Returns whether the unit runs or is about to, and is not being stopped. */
export function isUpOrStarting(loaded: LoadedUnit | null | undefined): boolean {
  if (loaded == null || loaded.job === 'stop' || loaded.activeState === 'deactivating')
    return false;
  return isRunningOrChanging(loaded) || loaded.job === 'start';
}

/** Returns the unit and all others whose stop or start can stop it, also through further units. */
export function possibleCauses(unit: string, graph: StopGraph): Set<string> {
  const units = new Set([unit]);
  for (const name of units)
    for (const other of graph.related(name, 'needs', 'follows')) units.add(other);
  return units.union(new Set([...units].flatMap((name) => graph.related(name, 'conflicts'))));
}

/**
 * Returns the units at which the stop of a unit began, and for which it has to wait. Returns null
 * if the unit has ended by itself, or a person has stopped it.
 */
export function findStopOrigins(
  unit: string,
  machine: RelatedUnits,
  events: EventsSinceUp,
): string[] | null {
  const { graph, inputs, listed } = machine;
  const isChanged = (name: string) => events.requested.has(name) || hasWorkLeft(inputs.get(name));
  const hasRun = (name: string) =>
    isBusy(listed.get(name)) || events.started.has(name) || events.requested.has(name);
  const hasFailed = (name: string) => listed.get(name)?.activeState === 'failed';
  const fallen = new Set([unit]);
  const origins = new Set<string>();
  let hasConflict = false;
  for (const name of fallen) {
    const causes = graph
      .related(name, 'needs', 'follows')
      .filter((other) => hasGoneDown(other, machine, events, hasFailed(name)));
    const isDisplaced = graph.related(name, 'conflicts').some(hasRun);
    hasConflict ||= isDisplaced;
    for (const cause of causes) fallen.add(cause);
    for (const socket of graph.related(name, 'socket').filter(isChanged)) origins.add(socket);
    // In a cycle, as of a target and its parts, only a job or a failure shows where the stop began.
    const isFirst = causes.length === 0 && !isDisplaced;
    if (isFirst || isChanged(name) || hasFailed(name)) origins.add(name);
  }
  origins.delete(unit);
  if (origins.size === 0 && !hasConflict) return null;
  const isDisabled = (name: string) => inputs.get(name)?.assignment?.isDisabled === true;
  return [...origins].filter((name) => !(isDisabled(name) && isChanged(name)));
}

/** @param hasFailed - the dependent unit has failed, which a dependency that starts does not explain */
function hasGoneDown(
  name: string,
  { graph, inputs, listed }: RelatedUnits,
  { before, started }: EventsSinceUp,
  hasFailed: boolean,
): boolean {
  const now = listed.get(name);
  if (graph.isJob(name) && now?.activeState !== 'failed') return false;
  if (isSteady(now) && !started.has(name)) return false;
  if (before === null) return now !== undefined || inputs.has(name);
  return hasFailed ? isSteady(before.get(name)) : isBusy(before.get(name));
}

/**
 * Why a unit that was taken down cannot start yet:
 * - `held`: its start would undo a stop, or interfere with a job or a conflicting unit.
 * - `down`: a unit that it needs is down. `Restart=always` tries to start both nevertheless.
 */
type Obstacle = 'held' | 'down';

/** Returns null if the unit may start, along with those that its start pulls in. */
export function findRecoveryObstacle(
  unit: string,
  machine: RelatedUnits,
  takenDown: (unit: string) => TakenDown | undefined,
): Obstacle | null {
  const { graph, inputs, listed } = machine;
  const revision = takenDown(unit)?.revision ?? 0;
  const starting = new Set([unit]);
  let obstacle: Obstacle | null = null;
  for (const name of starting) {
    if (graph.related(name, 'conflicts').some((other) => isBusy(listed.get(other)))) return 'held';
    const origins = takenDown(name)?.by ?? [];
    for (const other of [...origins, ...graph.related(name, 'needs')]) {
      const [loaded, input] = [listed.get(other), inputs.get(other)];
      const isOrigin = origins.includes(other);
      const awaitsChange = isOrigin && other.endsWith('.socket') && hasWorkLeft(input);
      if (isSteady(loaded) && !awaitsChange) continue;
      if (isBusy(loaded) || hasWorkLeft(input)) return 'held';
      const found =
        takenDown(other) === undefined ? obstacleOf(other, machine, { isOrigin, revision }) : null;
      if (found === 'held') return found;
      if (found === null) starting.add(other);
      obstacle ??= found;
    }
  }
  return obstacle;
}

/** Returns whether the start of a unit, or of one that it needs, would end a job through `Conflicts=`. */
export function wouldEndJob(
  unit: string,
  { graph, listed }: Omit<RelatedUnits, 'inputs'>,
): boolean {
  const starting = new Set([unit]);
  for (const name of starting)
    for (const other of graph.related(name, 'needs')) starting.add(other);
  return [...starting]
    .flatMap((name) => graph.related(name, 'conflicts'))
    .some((other) => graph.isJob(other) && isBusy(listed.get(other)));
}

/** Judges a needed unit that is down and has no job. */
function obstacleOf(
  name: string,
  { graph, inputs, listed }: RelatedUnits,
  { isOrigin, revision }: { isOrigin: boolean; revision: number },
): Obstacle | null {
  const checkpoint = inputs.get(name)?.checkpoint;
  const hasFailed = listed.get(name)?.activeState === 'failed';
  if (checkpoint == null) return hasFailed || isOrigin ? 'down' : null;
  const { desiredState, jobResult, restarts, answers } = checkpoint;
  const isDone = graph.isJob(name) && !hasFailed;
  if (desiredState === 'launched') {
    const hasSucceeded = isDone && (jobResult ?? 'done') === 'done';
    return hasSucceeded || jobResult === skippedStartResult ? null : 'down';
  }
  // A loaded unit starts only through its dependents, so they try each new version of a failed one.
  const isNewer = answers > revision;
  if (isNewer && inputs.get(name)?.assignment?.isDisabled === true) return null;
  if (isNewer && restarts > 0 && jobResult === 'done') return 'held';
  if (hasFailed) return isNewer ? null : 'down';
  return isOrigin && !isDone ? 'held' : null;
}

function isSteady(loaded: LoadedUnit | undefined): boolean {
  const isActive = loaded?.activeState === 'active' || loaded?.activeState === 'reloading';
  return isActive && loaded.job !== 'stop' && loaded.job !== 'restart';
}

function isBusy(loaded: LoadedUnit | undefined): boolean {
  return loaded !== undefined && (isRunningOrChanging(loaded) || loaded.job !== null);
}

/** Returns whether the agent has yet to carry out the assignment or the removal of an own unit. */
function hasWorkLeft(input: UnitInput | undefined): boolean {
  if (input === undefined) return false;
  const { assignment, checkpoint } = input;
  return checkpoint?.pending !== null || checkpoint.answers !== assignment?.modRevision;
}
