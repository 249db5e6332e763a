import { isBeingRestored } from '../data/backup-groups.ts';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { isHolder } from '../model/assignment.ts';
import type { Assignment } from '../model/assignment.ts';
import { waitsForTurn, takesTurns } from '../model/rolling-update.ts';
import { describeFailedJobRun, isOnceJobDone } from '../model/job-run.ts';
import { hasCurrentCounters } from '../model/restart-counters.ts';
import type { Unit } from '../model/unit.ts';
import { describeDownload, drainingSubState } from '../model/unit-state.ts';
import type { UnitState } from '../model/unit-state.ts';
import { outcomeOf } from '../status/condition.ts';
import { blockingFailure } from '../status/failed-change.ts';
import { describeFailedOutcome, fencedPhrase } from '../status/failure-phrases.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import { previousDataOwners } from './renamed-units.ts';

/** How far the machines are in bringing a unit to its desired state. */
interface UnitProgress {
  /**
   * `skipped` means that no agent is there to act, `waiting` that the unit's turn in a rolling
   * update has not come, and `unplaced` that no machine has the unit.
   */
  readonly state: 'done' | 'skipped' | 'changing' | 'waiting' | 'failed' | 'unplaced';
  readonly machines: readonly string[];
  /** A human-readable explanation of the state, or null. */
  readonly reason: string | null;
}

const oldRun = 'it first finishes its run with the old file';

/** Says why the update of a launched job waits. */
export function finishesRunPhrase(unit: string): string {
  return `${oldRun}: \`musterctl restart ${unit}\` ends that run`;
}

/** Returns a unit's progress. A stored failure of a launched unit counts even if it is up again. */
export function unitProgress(snapshot: ClusterSnapshot, unit: Unit): UnitProgress {
  if (isBeingRestored(snapshot, unit.name))
    return progress('changing', [], 'its data are being restored');
  const failure = takesTurns(unit) ? blockingFailure(snapshot, unit) : null;
  const copy = failure && [failure, ...failure.rolledBack].find((each) => each.unit === unit.name);
  if (failure === null || copy == null) return reportedUnitProgress(snapshot, unit);
  // The leader clears this failure once the copy is up again, which may take as long as a boot.
  const isOnlyVanished = failure.code === 'vanished' && failure.rolledBack.length === 0;
  if (isOnlyVanished && hasAgent(snapshot, copy.machine)) {
    const isBack = snapshot.assignments.get(unit.name)?.get(copy.machine)?.hash === failure.hash;
    if (isBack && reportedUnitProgress(snapshot, unit).state !== 'failed')
      return progress('changing', [copy.machine], 'its machine is back, and it has to stay up');
  }
  const reason = copy === failure ? failure.reason : `it was rolled back after ${failure.unit}`;
  return progress('failed', [copy.machine], reason);
}

/** Like `unitProgress`, but ignores stored failures and uses only the machines' current reports. */
export function reportedUnitProgress(snapshot: ClusterSnapshot, unit: Unit): UnitProgress {
  if (unit.desiredState === 'inactive') return removalProgress(snapshot, unit.name);
  if (previousDataOwners(snapshot, unit.name).length > 0)
    return renamedUnitPreparation(snapshot, unit) ?? progress('unplaced', []);
  const stored = [...(snapshot.assignments.get(unit.name)?.values() ?? [])];
  const copies = stored.filter(({ machine }) => hasAgent(snapshot, machine));
  if (copies.length === 0) {
    // A failure does not go away because musterd was stopped there.
    const failed = stored
      .map((copy) => copyProgress(snapshot, unit, copy))
      .find(({ state }) => state === 'failed');
    if (failed !== undefined) return failed;
    const ended = progressOfRun(unit, stored);
    if (ended !== null) return ended;
    const absent = stored.map(({ machine }) => machine).sort();
    if (absent.length > 0) return progress('skipped', absent, 'its machine is down or away');
    if (unitFactsIn(snapshot, unit.name, unit.hash).isGlobal)
      return progress('skipped', [], 'no machine has it');
    return progress('unplaced', []);
  }
  const each = copies.map((copy) => copyProgress(snapshot, unit, copy));
  for (const state of ['failed', 'changing', 'waiting']) {
    const found = each.find((copy) => copy.state === state);
    if (found !== undefined) return found;
  }
  const reason = each.find((copy) => copy.reason !== null)?.reason;
  return progress('done', copies.map(({ machine }) => machine).sort(), reason);
}

/** Returns how far a renamed unit's files, images and credentials are fetched. Null if done. */
export function renamedUnitPreparation(snapshot: ClusterSnapshot, unit: Unit): UnitProgress | null {
  const pin = snapshot.pins.get(unit.name)?.machine ?? '';
  const copy = snapshot.assignments.get(unit.name)?.get(pin);
  if (copy === undefined || !hasAgent(snapshot, pin)) return progress('unplaced', []);
  const state = snapshot.states.get(unit.name)?.get(pin);
  const download = describeDownload(state);
  if (download !== null) return progress('changing', [pin], download);
  const isCurrent =
    copy.role === 'successor' &&
    copy.hash === unit.hash &&
    copy.incarnation === unit.createRevision;
  if (!isCurrent || !isAnswer(snapshot, state, copy))
    return progress('changing', [pin], `it is being prepared on ${pin}`);
  return state.problem === null ? null : progress('failed', [pin], state.problem);
}

/** Returns the progress of a copy with its assigned file, which may be a rolled-back one. */
export function assignmentProgress(snapshot: ClusterSnapshot, copy: Assignment): UnitProgress {
  const here = [copy.machine];
  const state = snapshot.states.get(copy.unit)?.get(copy.machine);
  const isAtWork = describeDownload(state) !== null || state?.subState === drainingSubState;
  if (!isAtWork && !isAnswer(snapshot, state, copy) && isRunOfOldJob(snapshot, state, copy))
    return progress('changing', here, finishesRunPhrase(copy.unit));
  if (isAtWork || !isAnswer(snapshot, state, copy))
    return progress('changing', here, workPhrase(state, copy));
  const facts = unitFactsIn(snapshot, copy.unit, copy.hash);
  const outcome = outcomeOf(state, copy, facts);
  if (outcome === 'done') return progress('done', here, state.hash === copy.hash ? null : oldRun);
  if (outcome === 'failed') {
    const startMs = facts.requirements.check?.startMs;
    return progress('failed', here, describeFailedOutcome(state, startMs));
  }
  if (copy.desiredState !== 'launched') return progress('changing', here);
  if (state.isFenced === true) return progress('changing', here, fencedPhrase);
  const { status, fault } = state.check ?? {};
  const why = fault === undefined ? '' : ` (${fault.question}: ${fault.answer})`;
  if (status === 'pending')
    return progress('changing', here, `it has not passed its check yet${why}`);
  return progress('changing', here, `it is ${state.activeState} (${state.subState})`);
}

function isRunOfOldJob(
  snapshot: ClusterSnapshot,
  state: UnitState | undefined,
  { unit, hash, desiredState }: Assignment,
): boolean {
  if (desiredState !== 'launched' || state?.activeState !== 'activating') return false;
  return state.hash !== hash && unitFactsIn(snapshot, unit, state.hash).isOneshot;
}

function isAnswer(
  { machines }: ClusterSnapshot,
  state: UnitState | undefined,
  { machine, modRevision }: Assignment,
): state is UnitState {
  if (state === undefined) return false;
  return state.answers >= modRevision && state.bootId === machines.get(machine)?.bootId;
}

/** Derives the progress of a `Once=yes` job from its stored run. Null if there is no such run. */
function progressOfRun(unit: Unit, stored: readonly Assignment[]): UnitProgress | null {
  const copy = stored.find((each) => isHolder(each) && each.hash === unit.hash);
  const run = unit.desiredState === 'launched' ? copy?.run : null;
  if (run == null || run.rerun < (unit.rerun ?? 0)) return null;
  const here = [run.machine];
  if (isOnceJobDone(run.outcome)) return progress('done', here);
  if (run.outcome !== 'open') return progress('failed', here, describeFailedJobRun(unit.name, run));
  return progress('changing', here, 'its machine has not reported the end of its run');
}

/** Returns the progress of a unit that has to leave all machines. */
export function removalProgress(snapshot: ClusterSnapshot, name: string): UnitProgress {
  const all = [snapshot.assignments, snapshot.states].flatMap((records) => [
    ...(records.get(name)?.keys() ?? []),
  ]);
  const machines = [...new Set(all)].filter((id) => hasAgent(snapshot, id)).sort();
  if (machines.length === 0) return progress('done', []);
  return progress('changing', machines, 'it has not ended yet');
}

function hasAgent({ machines }: ClusterSnapshot, id: string): boolean {
  return machines.get(id)?.awaySince === null;
}

function copyProgress(snapshot: ClusterSnapshot, unit: Unit, copy: Assignment): UnitProgress {
  const here = [copy.machine];
  if (!isHolder(copy)) return progress('changing', here, 'it moves to another machine');
  if (copy.isPaused === true && copy.desiredState !== unit.desiredState)
    return progress('changing', here, 'it is paused until a job has ended');
  // A stopped unit may keep its last healthy version for as long as the new one has failed.
  const keepsFile = unit.desiredState !== 'launched' && unit.rolling?.isFileOnly === true;
  if (!keepsFile && waitsForTurn(unit, copy))
    return progress('waiting', here, 'it waits for its turn');
  const isAssigned =
    copy.incarnation === unit.createRevision &&
    (keepsFile || copy.hash === unit.hash) &&
    copy.desiredState === unit.desiredState &&
    hasCurrentCounters(unit, copy);
  if (isAssigned) return assignmentProgress(snapshot, copy);
  const state = snapshot.states.get(unit.name)?.get(copy.machine);
  return progress(
    'changing',
    here,
    workPhrase(state, { ...copy, desiredState: unit.desiredState }),
  );
}

/** Describes what a machine is doing that has not carried out an assignment yet. */
function workPhrase(
  state: UnitState | undefined,
  { machine, desiredState }: Pick<Assignment, 'machine'> & Pick<Unit, 'desiredState'>,
): string {
  const download = describeDownload(state);
  if (download !== null) return download;
  if (state?.subState === drainingSubState) return 'its clients are leaving';
  if (state?.activeState === 'deactivating') return 'it was told to stop, and has not ended yet';
  return `it is ${desiredState === 'launched' ? 'starting' : 'being updated'} on ${machine}`;
}

function progress(
  state: UnitProgress['state'],
  machines: readonly string[],
  reason: string | null = null,
): UnitProgress {
  return { state, machines, reason };
}
