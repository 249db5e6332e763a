/*
 * How the leader rolls out a revision of a project.
 *
 * `musterctl apply` stores an immutable revision with all units of a directory, and points
 * `project/<name>` to it. From then on the rollout needs no client. The leader calls
 * `nextRolloutStep`, writes the step, and calls it again (`leader/rollout-controller.ts`). No phase
 * is stored. Each call derives it from the records, so a new leader simply continues:
 *
 * - Writing: some units are behind the revision, and are written. A launched unit or a running
 *   daemon gets a new file as a rolling update. A unit that is ordered `After=` another changed one
 *   waits until that is available, and the project lists it in `unwritten` meanwhile.
 * - Waiting: the units are written, but some have not been up for `MinReadySec=`, or their rolling
 *   update is not over. The rollout has no failed state and no timeout: if a unit fails, it stays
 *   here until the unit recovers or another revision takes over. An undo is such a revision.
 * - Pruning: everything is up, so the units that the revision prunes are destroyed.
 * - Done: those have ended too, and the revision's number is added to `done`. After a revision
 *   without units, which destroys the project, the project's records are removed instead.
 *
 * The phases overlap when old units are in the way of new ones, as after the rename of a unit with
 * a port. Those are destroyed early, in steps (`core/src/projects/early-destroys.ts`). A unit
 * whose stop would undo a new one's work ends before that is written (`teardown-order.ts` there).
 *
 * These rules must always hold:
 *
 * - A unit is due by revision numbers, never by its contents. The revision says which revision last
 *   changed each unit, and the unit says which one last wrote it (`dueUnitWrites`). So no leader
 *   writes it twice, and a later change by hand is not overwritten.
 * - Each write compares `project/<name>`. Once the project points to a newer revision, no step of
 *   the older one can take effect.
 * - A unit that belongs to somebody else is written only if the revision adopts it.
 * - A pruned unit that is not in the way outlives the start of the new ones, so that a bad revision
 *   does not take away what still works.
 * - A renamed sticky unit gets its pin before it is created, or it could be placed away from its
 *   data.
 * - A renamed job with `Once=yes` gets the runs of its old name before it is written.
 * - A unit that a restore of data has stopped is neither changed nor destroyed until that ends.
 *
 * Only the times since which units have been up are in memory. They begin again with a new leader.
 */

import { revisionRequestedAt } from '@muster/core/acceptance/pending-undos';
import { wasStoppedDuringHold } from '@muster/core/acceptance/preview';
import { isBeingRestored, unitsNeededForRestores } from '@muster/core/data/backup-groups';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { RolloutWrite } from '@muster/core/interfaces/leadership';
import type { StickyPinWrite, UnitWrite } from '@muster/core/interfaces/unit-registry';
import type { Project, ProjectRevision } from '@muster/core/model/project';
import { bumpRestartCounter, carryOverRerun } from '@muster/core/model/restart-counters';
import type { RestartCounters } from '@muster/core/model/restart-counters';
import type { Unit } from '@muster/core/model/unit';
import { isTriggerUnit } from '@muster/core/options/companions';
import { planEarlyDestroys } from '@muster/core/projects/early-destroys';
import {
  dueUnitWrites,
  isDroppedByRevision,
  currentProjectRevision,
} from '@muster/core/projects/pending-writes';
import type { DueUnitWrite, DueUnitWrites } from '@muster/core/projects/pending-writes';
import { isLoadedUnitRolled } from '@muster/core/projects/loaded-daemons';
import { findUndeclaredPortHolders } from '@muster/core/projects/port-holders';
import { pinWriteBeforeDestroy } from '@muster/core/projects/destroyed-data';
import { findRenamedJobs, inheritedJobRuns } from '@muster/core/projects/renamed-jobs';
import { pinsOfRenamedUnits } from '@muster/core/projects/renamed-units';
import { findRolloutBlockers } from '@muster/core/projects/rollout-blockers';
import { unitsWaitingForOrder } from '@muster/core/projects/rollout-order';
import { rolloutScope, runningDroppedJobs } from '@muster/core/projects/rollout-scope';
import type { RolloutScope } from '@muster/core/projects/rollout-scope';
import { planTeardowns } from '@muster/core/projects/teardown-order';
import { removalProgress, unitProgress } from '@muster/core/projects/unit-progress';
import { isServing } from '@muster/core/status/condition';
import {
  isInUnfinishedChange,
  rollingUpdateOf,
  changeFailureOfFile,
  blockingFailure,
} from '@muster/core/status/failed-change';
import { keptCopyBlocksDestroy, keptCopiesOf } from '@muster/core/status/kept-copies';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { templateOrName, templateOf } from '@muster/core/unit-file/unit-name';
import { CopyUptimeTimer } from '../placement/up-timer.ts';
import type { UpSinceTimes } from '../placement/up-timer.ts';
import { startsOfFailedTriggers } from './failed-triggers.ts';

interface StepOptions {
  /** The current time, in boot-clock ms. */
  readonly now: number;
  /** The current time, in ms since the epoch. */
  readonly at: number;
  /** Since when each copy has been up, from the previous decision about this project. */
  readonly arrivals: UpSinceTimes;
}

interface Readiness {
  readonly arrivals: UpSinceTimes;
  /** Changed units that have not been up for `MinReadySec=`. */
  readonly unavailable: ReadonlySet<string>;
  /** When the next of those units will be available, in boot-clock ms. Infinity if none is up. */
  readonly wakeAt: number;
}

/** How long a rollout waits for a unit to reach a machine with an agent, before skipping it. */
const placementMs = 2_000;

/**
 * Decides the next write of an unfinished rollout. The order is: the runs and pins of renamed
 * units, the units, `written`, then (once all are up) the removal of dropped units, and finally
 * `done`. Pure.
 */
export function nextRolloutStep(
  snapshot: ClusterSnapshot,
  project: Project,
  options: StepOptions,
): Readiness & { readonly step: RolloutWrite | null } {
  const revision = currentProjectRevision(snapshot, project);
  if (revision === null) return { ...readinessOf(snapshot, [], [], options), step: null };
  const scope = rolloutScope(snapshot, project, revision);
  const { changed, toDestroy, destroyed } = scope;
  const canaries = canariesOf(snapshot, project, revision, scope);
  const skipsTimer = (unit: Unit): boolean => isTimedByUpdate(snapshot, revision, unit);
  const readiness = readinessOf(snapshot, changed, canaries, options, skipsTimer);
  const notUp = new Set([
    ...readiness.unavailable,
    ...findRolloutBlockers(snapshot, project, revision, scope).keys(),
  ]);
  // Wait until a unit's rolling update ends, because a crash may still be recorded until then.
  const onTrial = changed.filter(
    (unit) =>
      isInUnfinishedChange(snapshot, unit) && unitProgress(snapshot, unit).state !== 'skipped',
  );
  const unavailable = new Set([...notUp, ...onTrial.map(({ name }) => name)]);
  const mayGo = ({ name }: Unit): boolean =>
    !isBeingRestored(snapshot, name) &&
    !keptCopyBlocksDestroy(snapshot, name, revisionRequestedAt(snapshot, revision));
  const destroy = (units: readonly Unit[]) =>
    destroyingStep(snapshot, project, revision, units, options.at);
  const renaming = renamedJobsStep(snapshot, project, revision, toDestroy.filter(mayGo), destroy);
  if (renaming !== null) return { ...readiness, step: renaming };
  // These end before the others are written, whose first start would fail on the port.
  const holders = findUndeclaredPortHolders(snapshot, revision, scope);
  const freeing = destroy(toDestroy.filter((unit) => holders.has(unit.name) && mayGo(unit)));
  if (freeing !== null) return { ...readiness, step: freeing };
  const ending = destroyed.filter((name) => removalProgress(snapshot, name).state !== 'done');
  const awaitsPort = new Set(ending.flatMap((name) => holders.get(name) ?? []));
  const { going, ...writes } = orderWrites(snapshot, project, revision, scope, unavailable);
  const writing = writingStep(snapshot, project, revision, writes, writes.held.union(awaitsPort));
  if (writing !== null) return { ...readiness, step: writing };
  const starts = startsOfFailedTriggers(snapshot, revision, changed);
  if (starts.length > 0) return { ...readiness, step: { type: 'units', project, writes: starts } };
  const early = planEarlyDestroys(snapshot, revision, scope, notUp);
  const isUp =
    project.unwritten.length + unavailable.size + early.waiting.size + early.awaited.size === 0;
  // A running job may need any of the dropped units, apart from those that would start it again.
  const jobs = new Set(runningDroppedJobs(snapshot, revision, scope).map(({ name }) => name));
  const first = early.going.union(going.difference(jobs));
  const isDue = ({ name }: Unit): boolean =>
    first.has(name) || (isUp && (jobs.size === 0 || isTriggerUnit(name)));
  const pruning = destroy(toDestroy.filter(isDue).filter(mayGo));
  if (pruning !== null) return { ...readiness, step: pruning };
  const isOver = isUp && toDestroy.length === 0 && ending.length === 0;
  if (!isOver) return { ...readiness, step: null };
  if (revision.units.size === 0)
    return { ...readiness, step: endingStep(snapshot, project, revision) };
  const done = { ...project, done: [...project.done, revision.number], doneAt: options.at };
  return { ...readiness, step: { type: 'progress', project: done } };
}

function renamedJobsStep(
  snapshot: ClusterSnapshot,
  project: Project,
  revision: ProjectRevision,
  toDestroy: readonly Unit[],
  destroy: (units: readonly Unit[]) => RolloutWrite | null,
): RolloutWrite | null {
  const jobs = findRenamedJobs(snapshot, project, revision);
  const records = jobs.flatMap((job) => inheritedJobRuns(snapshot, job) ?? []);
  if (records.length > 0) return { type: 'inherit-runs', project, records };
  // A job that still waits for a machine goes first, or it could run under both names. A pinned one
  // stays until the new name has taken over its pin.
  const unplaced = new Set(jobs.flatMap(({ oldName, run }) => (run === undefined ? oldName : [])));
  return destroy(toDestroy.filter(({ name }) => unplaced.has(name) && !snapshot.pins.has(name)));
}

function destroyingStep(
  snapshot: ClusterSnapshot,
  project: Project,
  { origin }: ProjectRevision,
  going: readonly Unit[],
  at: number,
): RolloutWrite | null {
  const owned = going.flatMap((unit) => pinWriteBeforeDestroy(snapshot, unit, project.name));
  if (owned.length > 0) return { type: 'homes', project, writes: owned };
  const destroyedBy = { ...origin, at };
  const writes = going.map(({ name, modRevision }) => {
    return { name, expect: modRevision, set: null, destroyedBy };
  });
  return writes.length > 0 ? { type: 'units', project, writes } : null;
}

/** Runs are forgotten only when all units have ended, or the end of a run would be stored again. */
function endingStep(
  snapshot: ClusterSnapshot,
  project: Project,
  { forgetsRuns }: ProjectRevision,
): RolloutWrite {
  const stored = [...(snapshot.projectRevisions.get(project.name)?.values() ?? [])];
  // A unit that still exists has another owner by now.
  const records = [...(forgetsRuns === true ? snapshot.runs.values() : [])]
    .filter(({ unit }) => !snapshot.units.has(unit))
    .filter(({ unit }) => stored.some((each) => each.units.has(unit) || each.dropped.has(unit)));
  if (records.length > 0) return { type: 'forget-runs', project, records };
  return { type: 'end', project, revisions: stored.map(({ number }) => number) };
}

/** Returns the due units, those of them that have to wait, and the dropped units in their way. */
function orderWrites(
  snapshot: ClusterSnapshot,
  project: Project,
  revision: ProjectRevision,
  scope: RolloutScope,
  notYetAvailable: ReadonlySet<string>,
) {
  const writes = dueUnitWrites(snapshot, project, revision);
  const held = unitsWaitingForOrder(snapshot, { project, revision, ...writes, notYetAvailable });
  const ready = writes.due.filter(({ name }) => !held.has(name));
  const { going, waiting } = planTeardowns(snapshot, { revision, scope, ready, notYetAvailable });
  return { ...writes, going, held: new Set([...held.keys(), ...waiting.keys()]) };
}

function writingStep(
  snapshot: ClusterSnapshot,
  project: Project,
  revision: ProjectRevision,
  { due, blocked }: DueUnitWrites,
  held: ReadonlySet<string>,
): RolloutWrite | null {
  const pins = pinWrites(snapshot, revision, due);
  if (pins.length > 0) return { type: 'homes', project, writes: pins };
  const mustWait = ({ name }: DueUnitWrite): boolean =>
    held.has(name) || isBeingRestored(snapshot, name);
  const waiting = due.filter(mustWait);
  const writes = due
    .filter((unit) => !mustWait(unit))
    .map((unit) => rolloutUnitWrite(snapshot, revision, unit))
    .concat(earlyLoads(snapshot, revision, waiting));
  if (writes.length > 0) return { type: 'units', project, writes };
  const unwritten = [...blocked.keys(), ...waiting.map(({ name }) => name)].sort();
  const isNoted =
    project.written === revision.number && unwritten.join() === project.unwritten.join();
  if (isNoted) return null;
  return { type: 'progress', project: { ...project, written: revision.number, unwritten } };
}

/**
 * Loads the new units that a restore needs ahead of their order, because the units before them may
 * wait for that restore. With the project revision 0, they remain due.
 */
function earlyLoads(
  snapshot: ClusterSnapshot,
  revision: ProjectRevision,
  waiting: readonly DueUnitWrite[],
): UnitWrite[] {
  const created = waiting.filter(
    (unit) => unit.current === null && unit.desiredState !== 'inactive',
  );
  if (created.length === 0) return [];
  const needed = unitsNeededForRestores(snapshot, revision);
  return created
    .filter(({ name }) => needed.has(name))
    .map((unit) =>
      rolloutUnitWrite(snapshot, { ...revision, number: 0 }, { ...unit, desiredState: 'loaded' }),
    );
}

/** A renamed unit gets its pin before it is created, so that no leader places it elsewhere. */
function pinWrites(
  snapshot: ClusterSnapshot,
  revision: ProjectRevision,
  due: readonly DueUnitWrite[],
): StickyPinWrite[] {
  const dropped = [...revision.dropped.keys()]
    .flatMap((name) => snapshot.units.get(name) ?? [])
    .filter((unit) => isDroppedByRevision(revision, unit));
  const change = { units: revision.units, files: snapshot.files, due, dropped };
  return [...pinsOfRenamedUnits(snapshot, change)].flatMap(([unit, pin]) => {
    const stored = snapshot.pins.get(unit);
    const isStored =
      stored?.machine === pin?.machine &&
      stored?.inheritedFrom?.join() === pin?.inheritedFrom?.join();
    return isStored ? [] : [{ unit, pin, expect: stored?.modRevision ?? 0 }];
  });
}

/** Returns the units whose new file has to last for `CanarySec=` before others are destroyed. */
function canariesOf(
  snapshot: ClusterSnapshot,
  { name: project, done }: Project,
  { restores }: ProjectRevision,
  { changed, toDestroy }: RolloutScope,
): Unit[] {
  if (toDestroy.length === 0 || restores !== undefined) return [];
  const known = snapshot.projectRevisions.get(project)?.get(done.at(-1) ?? 0)?.units;
  return changed.filter((unit) => {
    const { name, hash, desiredState } = unit;
    if (desiredState !== 'launched' || known?.get(templateOrName(name))?.hash === hash)
      return false;
    const { isOneshot, requirements } = unitFactsIn(snapshot, name, hash);
    if (isOneshot || requirements.replacement.hasCanary !== true) return false;
    // Do not wait for a global unit that no machine takes.
    const { state, machines } = unitProgress(snapshot, unit);
    return state !== 'skipped' || machines.length > 0;
  });
}

/**
 * Whether the unit's rolling update decides alone how long it has to be up. The rollout waits for
 * that update anyway. Its own timer would start only when an instance has replaced its surge copy or
 * its old copy, and a crash in that second wait would no longer fail the update.
 */
function isTimedByUpdate(
  snapshot: ClusterSnapshot,
  { project, number, createRevision }: ProjectRevision,
  unit: Unit,
): boolean {
  const isReplaced =
    unit.rolling?.id === `${project}/${number}` && unit.createRevision < createRevision;
  const { replacement } = unitFactsIn(snapshot, unit.name, unit.hash).requirements;
  return isReplaced && replacement.watchesInParallel === true;
}

/**
 * @param canaries - units that are unavailable until one of their group has lasted `CanarySec=`
 * @param skipsTimer - whether a unit is available as soon as it is up
 */
function readinessOf(
  snapshot: ClusterSnapshot,
  units: readonly Unit[],
  canaries: readonly Unit[],
  options: StepOptions,
  skipsTimer: (unit: Unit) => boolean = () => false,
): Readiness {
  const timer = new CopyUptimeTimer(options);
  const isAvailable = (unit: Unit): boolean => {
    const { name, hash, desiredState } = unit;
    const { state, machines } = unitProgress(snapshot, unit);
    if (state === 'skipped')
      return timer.hasLasted(snapshot, { unit: name, machine: null }, placementMs);
    if (state !== 'done' || desiredState !== 'launched' || skipsTimer(unit))
      return state === 'done';
    const { minReadyMs } = unitFactsIn(snapshot, name, hash).requirements.availability;
    // Query the timer for every copy, without short-circuiting, so that their times overlap.
    return machines
      .map((machine) => timer.hasLasted(snapshot, { unit: name, machine }, minReadyMs))
      .every(Boolean);
  };
  const unavailable = new Set(units.filter((unit) => !isAvailable(unit)).map(({ name }) => name));
  const hasLasted = (unit: Unit): boolean => {
    const { state, machines } = unitProgress(snapshot, unit);
    const { canaryMs } = unitFactsIn(snapshot, unit.name, unit.hash).requirements.replacement;
    return (state === 'done' ? machines : []).some((machine) =>
      timer.hasLasted(snapshot, { unit: unit.name, machine }, canaryMs),
    );
  };
  for (const group of Map.groupBy(canaries, ({ name }) => templateOrName(name)).values()) {
    if (!group.some(hasLasted)) for (const { name } of group) unavailable.add(name);
  }
  const wakeAt = timer.deadlines.reduce((first, at) => Math.min(first, at), Infinity);
  return { arrivals: timer.arrivals, unavailable, wakeAt };
}

/** Builds the write of a unit for a project revision, whose author becomes the unit's origin. */
function rolloutUnitWrite(
  snapshot: ClusterSnapshot,
  revision: ProjectRevision,
  wanted: DueUnitWrite,
): UnitWrite {
  // A stop during the hold after a restore takes precedence over a revision from the backup.
  const isNewer = (wanted.current?.modRevision ?? 0) > revisionRequestedAt(snapshot, revision);
  const veto = isNewer && wasStoppedDuringHold(snapshot, wanted.name) ? wanted.current : null;
  const due = veto === null ? wanted : { ...wanted, desiredState: veto.desiredState };
  const { name, current, hash, desiredState } = due;
  const id = `${revision.project}/${revision.number}`;
  return {
    name,
    expect: current?.modRevision ?? 0,
    set: {
      hash,
      file: snapshot.files.get(hash) ?? '',
      desiredState,
      ...countsOf(due),
      ...carryOverRerun(current, due),
      ...(loadedRollingOf(snapshot, due, id) ??
        heldBack(snapshot, due) ??
        rollingOf(snapshot, due, id)),
      project: { name: revision.project, revision: revision.number },
      origin: (veto ?? revision).origin,
    },
  };
}

/** Returns the unit's counters. A stop increments `Unit.restarts`, whose comment says why. */
function countsOf({ current, desiredState }: DueUnitWrite): RestartCounters {
  if (current === null) return { restarts: 0 };
  const { restarts, perMachine, desiredState: before } = current;
  const isStopped = before !== desiredState && before !== 'inactive' && desiredState !== 'launched';
  if (isStopped) return bumpRestartCounter(current);
  return perMachine === undefined ? { restarts } : { restarts, perMachine };
}

function loadedRollingOf(
  snapshot: ClusterSnapshot,
  due: DueUnitWrite,
  id: string,
): Pick<Unit, 'rolling'> | null {
  const { name, current, hash } = due;
  if (!isLoadedUnitRolled(snapshot, due, unitFactsIn(snapshot, name, hash))) return null;
  if (current?.hash !== hash) return { rolling: { id } };
  return current.rolling === undefined ? null : { rolling: current.rolling };
}

/** Keeps a file that has failed a rolling update from a unit that is added, started or stopped. */
function heldBack(
  snapshot: ClusterSnapshot,
  { name, current, hash, desiredState }: DueUnitWrite,
): Pick<Unit, 'rolling'> | null {
  const change = rollingUpdateOf(snapshot, name);
  if (change === null || desiredState === 'inactive') return null;
  if (desiredState === 'launched' && current?.desiredState === 'launched') return null;
  const own = current?.hash === hash ? blockingFailure(snapshot, current) : null;
  const failure = own ?? changeFailureOfFile(change, hash);
  return failure && { rolling: { id: failure.id, isFileOnly: true } };
}

function rollingOf(
  snapshot: ClusterSnapshot,
  { name, current, hash, desiredState }: DueUnitWrite,
  id: string,
): Pick<Unit, 'rolling'> {
  if (desiredState !== 'launched') return {};
  // A kept copy may be serving whatever the record says, so its update has to be a rolling one.
  if (keptCopiesOf(snapshot, name).some((copy) => copy.hash !== hash && isServing(copy)))
    return { rolling: { id } };
  // A new instance joins the change without waiting, so that its failure halts the others.
  if (current === null) return templateOf(name) === null ? {} : { rolling: { id } };
  if (current.desiredState !== 'launched') return {};
  if (current.hash !== hash) return { rolling: { id } };
  return current.rolling === undefined ? {} : { rolling: current.rolling };
}
