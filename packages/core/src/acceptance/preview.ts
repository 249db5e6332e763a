import { currentFactsOf } from '../data/directories.ts';
import { holderAssignmentsOf } from '../interfaces/cluster-view.ts';
import { hasOrGetsPin } from '../data/kept-data.ts';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { isHolder } from '../model/assignment.ts';
import { isOnceJobDone } from '../model/job-run.ts';
import type { PinNote } from '../model/machine-notes.ts';
import { isCordonedOrDraining } from '../model/maintenance.ts';
import type { Project } from '../model/project.ts';
import type { UnitState } from '../model/unit-state.ts';
import { dueUnitWrites, isRolledOut, currentProjectRevision } from '../projects/pending-writes.ts';
import type { DueUnitWrite } from '../projects/pending-writes.ts';
import type { KeptCopy } from '../recovery/kept.ts';
import { wasWrittenDuringHold } from '../recovery/restore.ts';
import { isDown } from '../status/activity.ts';
import { failureBlockingNewFile } from '../status/failed-change.ts';
import { isKeptCopyReleased, keptCopiesOf, keptCopyDifference } from '../status/kept-copies.ts';
import { newerPinNotes } from '../status/noted-records.ts';
import { jobRunContentHash, unitFactsOf, unitFactsIn } from '../unit-facts/unit-facts.ts';
import { undosPendingInHold } from './pending-undos.ts';
import type { PendingProjectUndos } from './pending-undos.ts';

/**
 * What the end of the hold does with a unit on one machine.
 * - `kept-unknown`, `kept-other-text`, `kept-stopped`: the copy is kept. See `keptCopyDifference`.
 * - `kept-second`: the copy is kept, although the unit belongs on another machine that has it too.
 * - `follows`: the backup has the unit like this, but not there. It is assigned there, and keeps
 *   its process. If the unit may not be on that machine, the copy stays kept.
 * - `starts`: the backup has the unit launched, and it does not run.
 * - `starts-elsewhere`: its machine is not back.
 * - `waits`: its machine is not back, and `Sticky=` or `MachineID=` allow no other.
 * - `stops`: a person has stopped, unloaded or destroyed the unit during the hold, also by an undo.
 */
export const restoreAcceptanceOutcomes = [
  'kept-unknown',
  'kept-other-text',
  'kept-stopped',
  'kept-second',
  'follows',
  'starts',
  'starts-elsewhere',
  'waits',
  'stops',
] as const;

interface CopyOutcomeAfterHold {
  readonly unit: string;
  /** The copy's machine. Null if the unit will start, and the leader has yet to place it. */
  readonly machine: string | null;
  readonly outcome: (typeof restoreAcceptanceOutcomes)[number];
  /** The copy is kept, but does not run: it was stopped, has ended, or has `OnPartition=stop`. */
  readonly isDown?: true;
  /** The kept copy has been released, so the records of the backup apply to it. */
  readonly isReleased?: true;
  /** A job with `Once=yes` will start. If it has run since the backup, it runs a second time. */
  readonly mayRunAgain?: true;
  /** A sticky unit will start, and the machines cannot rule out that it has moved elsewhere. */
  readonly mayHaveOldData?: true;
}

/** Whether the unit will be started, now or when its machine returns or is forgotten. */
export function startsAfterAcceptance({ outcome }: Pick<CopyOutcomeAfterHold, 'outcome'>): boolean {
  return outcome === 'starts' || outcome === 'starts-elsewhere' || outcome === 'waits';
}

/** A unit that last ran or had its data on `machine`, while the records point elsewhere. */
export interface KeptUnitRelocation {
  readonly unit: string;
  readonly machine: string;
  /** The machines that lose their assignment. */
  readonly from: readonly string[];
  /** The unit's pin has to be set to `machine`, because it differs or is not in the backup. */
  readonly setsPin: boolean;
}

interface RestoreAcceptancePreview {
  /** The affected copies, sorted by unit. Units that match the backup are omitted. */
  readonly copies: readonly CopyOutcomeAfterHold[];
  readonly relocations: readonly KeptUnitRelocation[];
  /** The ids of the machines that are not back, sorted. They will count as lost. */
  readonly missing: readonly string[];
  /** The machines that the backup has cordoned or draining, sorted. They will be cordoned. */
  readonly cordoned: readonly string[];
  /** The projects whose rollout was in progress at the backup, and will continue. Sorted. */
  readonly rollouts: readonly string[];
  /** The projects that were undone or destroyed during the hold, sorted. */
  readonly undone: readonly string[];
  /** Units that have an older file, and whose rolling update goes on and restarts them. Sorted. */
  readonly rolling: readonly string[];
}

/** Predicts what `musterctl accept`, which ends the hold after a restore, does to each unit. */
export function previewRestoreAcceptance(snapshot: ClusterSnapshot): RestoreAcceptancePreview {
  const { units, states, assignments, machines, restore, maintenance, projects } = snapshot;
  const copies: CopyOutcomeAfterHold[] = [];
  const relocations: KeptUnitRelocation[] = [];
  const underWay = [...projects.values()].filter((project) => !isRolledOut(project));
  const undos = undosPendingInHold(snapshot);
  const launches = new Set(underWay.flatMap((project) => dueLaunches(snapshot, project)));
  const known = new Set(restore?.machines.map(({ id }) => id));
  for (const byMachine of assignments.values()) for (const id of byMachine.keys()) known.add(id);
  const missing = [...known.difference(machines)].sort();
  const noted = newerPinNotes(snapshot).keys();
  for (const unit of [
    ...new Set([...units.keys(), ...states.keys(), ...launches, ...noted]),
  ].sort()) {
    const kept = keptCopiesOf(snapshot, unit);
    const note = decidingPinNote(snapshot, unit);
    const last = note === null ? decidingKeptCopy(snapshot, unit) : null;
    const { isGlobal } = currentFactsOf(snapshot, unit);
    const ending = [...(states.get(unit)?.values() ?? [])].filter((each) =>
      stops(snapshot, each, undos),
    );
    const undo = undos.changed.get(unit);
    const staying = kept.filter((copy) => !ending.includes(copy));
    copies.push(...ending.map(({ machine }) => ({ unit, machine, outcome: 'stops' as const })));
    copies.push(
      ...staying
        .filter((copy) => !runsAsUndone(snapshot, copy, undo))
        .map((copy) => keptOutcome(snapshot, copy, isGlobal || copy === last)),
    );
    if (launches.has(unit) && staying.length === 0)
      copies.push(starting(snapshot, unit, null, 'starts'));
    const target = note ?? last;
    if (target !== null) relocations.push(...relocationTo(snapshot, target));
    if (last !== null || endsUnit(undo)) continue;
    copies.push(
      ...(note === null ? starts(snapshot, unit, kept, undo?.hash) : startsAtData(snapshot, note)),
    );
  }
  return {
    copies: copies.map((copy) =>
      mayHaveOldData(snapshot, copy, missing) ? { ...copy, mayHaveOldData: true } : copy,
    ),
    relocations,
    missing,
    cordoned: [...maintenance.keys()]
      .filter((id) => isCordonedOrDraining(maintenance.get(id)))
      .sort(),
    rollouts: underWay
      .map(({ name }) => name)
      .filter((name) => !undos.projects.includes(name))
      .sort(),
    undone: undos.projects,
    rolling: [...units.keys()]
      .filter((unit) => {
        const undo = undos.changed.get(unit);
        return undo === undefined ? awaitsTurn(snapshot, unit) : goesBack(snapshot, undo);
      })
      .sort(),
  };
}

/** Whether a person has stopped or unloaded the unit during the hold. */
export function wasStoppedDuringHold({ units, restore }: ClusterSnapshot, name: string): boolean {
  const unit = units.get(name);
  if (unit === undefined || restore === null || unit.desiredState === 'launched') return false;
  return wasWrittenDuringHold(restore, unit.modRevision);
}

function endsUnit(undo: DueUnitWrite | undefined): boolean {
  return undo?.current?.desiredState === 'launched' && undo.desiredState !== 'launched';
}

/** Whether a kept copy already matches what an undo restores, so that nothing happens to it. */
function runsAsUndone(
  snapshot: ClusterSnapshot,
  copy: KeptCopy,
  undo: DueUnitWrite | undefined,
): boolean {
  if (undo?.hash !== copy.hash || undo.desiredState !== copy.kept.desiredState) return false;
  return holderAssignmentsOf(snapshot, copy.unit).some(({ machine }) => machine === copy.machine);
}

/** Whether an undo restarts a copy that runs the file of the backup. */
function goesBack(
  snapshot: ClusterSnapshot,
  { name, hash, desiredState, current }: DueUnitWrite,
): boolean {
  if (desiredState !== 'launched' || wasStoppedDuringHold(snapshot, name)) return false;
  return holderAssignmentsOf(snapshot, name).some(({ machine }) => {
    const state = snapshot.states.get(name)?.get(machine);
    if (state === undefined || isDown(state) || state.hash === hash) return false;
    return state.kept === undefined || state.hash === current?.hash;
  });
}

function stops(snapshot: ClusterSnapshot, state: UnitState, undos: PendingProjectUndos): boolean {
  const { units, releases, machines, restore } = snapshot;
  const { unit, machine } = state;
  if (restore === null || state.bootId !== machines.get(machine)?.bootId) return false;
  if (state.kept === undefined && isDown(state)) return false;
  const isUndone = undos.pruned.has(unit) || endsUnit(undos.changed.get(unit));
  if (isUndone && state.kept === undefined) return true;
  if (units.has(unit)) return wasStoppedDuringHold(snapshot, unit);
  return wasWrittenDuringHold(restore, releases.get(unit)?.get(machine)?.modRevision ?? 0);
}

/** Returns the units that a rollout has yet to create or launch. */
function dueLaunches(snapshot: ClusterSnapshot, project: Project): string[] {
  const revision = currentProjectRevision(snapshot, project);
  return (revision === null ? [] : dueUnitWrites(snapshot, project, revision).due)
    .filter((due) => due.desiredState === 'launched' && due.current?.desiredState !== 'launched')
    .map(({ name }) => name)
    .filter((name) => !wasStoppedDuringHold(snapshot, name));
}

function awaitsTurn(snapshot: ClusterSnapshot, name: string): boolean {
  const unit = snapshot.units.get(name);
  if (unit?.rolling === undefined || failureBlockingNewFile(snapshot, unit) !== null) return false;
  return holderAssignmentsOf(snapshot, name).some(({ machine, hash }) => {
    const state = snapshot.states.get(name)?.get(machine);
    return hash !== unit.hash && state?.kept === undefined;
  });
}

/**
 * Returns the kept copy that becomes the unit's real copy. Null if there is none, the unit is
 * global, or its assigned machine has it too. One machine's report never takes a unit away from
 * another machine that runs it.
 */
export function lastLaunchedKeptCopy(snapshot: ClusterSnapshot, unit: string): KeptCopy | null {
  const copies = keptCopiesOf(snapshot, unit);
  const rankOf = ({ kept }: KeptCopy): number => (kept.desiredState === 'launched' ? 2 : 1);
  const [last] = copies.toSorted(
    (a, b) => rankOf(b) - rankOf(a) || b.kept.orderedAt - a.kept.orderedAt,
  );
  if (last === undefined || currentFactsOf(snapshot, unit).isGlobal) return null;
  const [holder] = holderAssignmentsOf(snapshot, unit);
  const state = holder && snapshot.states.get(unit)?.get(holder.machine);
  if (holder === undefined || state === undefined) return last;
  const own = copies.find((copy) => copy === state);
  // A leader wrote this assignment after the restore, so it is authoritative.
  if (holder.modRevision > (snapshot.restore?.firstRevision ?? Infinity)) return own ?? null;
  if (own !== undefined) return rankOf(own) >= rankOf(last) ? own : last;
  const isLaunched = holder.desiredState === 'launched' && state.answers >= holder.modRevision;
  return isLaunched || rankOf(last) === 1 ? null : last;
}

function keptOutcome(
  snapshot: ClusterSnapshot,
  copy: KeptCopy,
  isLast: boolean,
): CopyOutcomeAfterHold {
  const { unit, machine } = copy;
  const difference = keptCopyDifference(snapshot, copy);
  if (difference === null && isLast) {
    const isLaunched = snapshot.units.get(unit)?.desiredState === 'launched';
    const isStopped = isLaunched && copy.kept.desiredState === 'loaded';
    return isStopped
      ? starting(snapshot, unit, machine, 'starts')
      : { unit, machine, outcome: 'follows' };
  }
  return {
    unit,
    machine,
    outcome: `kept-${difference ?? 'second'}`,
    ...(isDown(copy) ? { isDown: true } : {}),
    ...(isKeptCopyReleased(snapshot, copy) ? { isReleased: true } : {}),
  };
}

/**
 * Returns the note that gives a sticky unit another pin than the backup has. Null if there is
 * none, or a kept copy decides. A note never takes a unit from a pinned machine that runs it.
 */
function decidingPinNote(snapshot: ClusterSnapshot, unit: string): PinNote | null {
  const note = newerPinNotes(snapshot).get(unit);
  if (note === undefined || note.machine === snapshot.pins.get(unit)?.machine) return null;
  const record = snapshot.units.get(unit);
  if (record !== undefined && !hasOrGetsPin(snapshot, unit)) return null;
  const last = lastLaunchedKeptCopy(snapshot, unit);
  if (last !== null && (last.machine === note.machine || last.kept.orderedAt > note.revision))
    return null;
  const onPinnedMachine = snapshot.states.get(unit)?.get(snapshot.pins.get(unit)?.machine ?? '');
  return onPinnedMachine === undefined || isDown(onPinnedMachine) ? note : null;
}

/** Returns the copy that was launched last, unless a pin from after the restore is elsewhere. */
function decidingKeptCopy(snapshot: ClusterSnapshot, unit: string): KeptCopy | null {
  const [last, pin] = [lastLaunchedKeptCopy(snapshot, unit), snapshot.pins.get(unit)];
  const isDecided = (pin?.modRevision ?? 0) > (snapshot.restore?.firstRevision ?? Infinity);
  return isDecided && pin?.machine !== last?.machine ? null : last;
}

function startsAtData(snapshot: ClusterSnapshot, note: PinNote): CopyOutcomeAfterHold[] {
  const { unit, machine } = note;
  if (snapshot.units.get(unit)?.desiredState !== 'launched') return [];
  return [starting(snapshot, unit, machine, snapshot.machines.has(machine) ? 'starts' : 'waits')];
}

/** Whether a sticky unit starts, and its machine has no note of it, or a missing one may have. */
function mayHaveOldData(
  snapshot: ClusterSnapshot,
  { unit, machine, outcome }: CopyOutcomeAfterHold,
  missing: readonly string[],
): boolean {
  if (!hasOrGetsPin(snapshot, unit) || outcome !== 'starts') return false;
  const state = snapshot.states.get(unit)?.get(machine ?? '');
  if (state !== undefined && (state.answers > 0 || state.kept !== undefined)) return false;
  const notes = snapshot.machines.get(machine ?? '')?.notes?.homes ?? [];
  return missing.length > 0 || !notes.some((note) => note.unit === unit);
}

function relocationTo(snapshot: ClusterSnapshot, target: KeptCopy | PinNote): KeptUnitRelocation[] {
  const { unit, machine } = target;
  const from = [...(snapshot.assignments.get(unit)?.values() ?? [])]
    .filter((each) => each.machine !== machine || !isHolder(each))
    .map((each) => each.machine)
    .sort();
  const pin = snapshot.pins.get(unit)?.machine;
  const isSticky = !('kept' in target) || unitFactsOf(unit, target.kept.excerpt).isSticky;
  const setsPin = pin === undefined ? isSticky : pin !== machine;
  return from.length === 0 && !setsPin ? [] : [{ unit, machine, from, setsPin }];
}

/**
 * Returns where a unit will start that is launched in the backup.
 * @param hash - the hash of the file that the unit will have
 */
function starts(
  snapshot: ClusterSnapshot,
  unit: string,
  kept: readonly KeptCopy[],
  hash = snapshot.units.get(unit)?.hash ?? '',
): CopyOutcomeAfterHold[] {
  const record = snapshot.units.get(unit);
  if (record?.desiredState !== 'launched' || isFinished(snapshot, unit, hash)) return [];
  const holders = holderAssignmentsOf(snapshot, unit);
  if (holders.length + kept.length === 0) return [starting(snapshot, unit, null, 'starts')];
  const facts = unitFactsIn(snapshot, unit, hash);
  return holders.flatMap(({ machine, modRevision, onPartition }) => {
    if (!snapshot.machines.has(machine)) {
      if (facts.isGlobal) return [];
      const waits = hasOrGetsPin(snapshot, unit) || facts.requirements.machineId !== null;
      return starting(snapshot, unit, machine, waits ? 'waits' : 'starts-elsewhere');
    }
    if (kept.some((copy) => copy.machine === machine)) return [];
    const state = snapshot.states.get(unit)?.get(machine);
    // A unit with `OnPartition=stop` was stopped when its machine lost the old etcd.
    const isDue =
      state === undefined ||
      (isDown(state) &&
        (state.answers < modRevision || hash !== record.hash || onPartition === 'stop'));
    return isDue ? starting(snapshot, unit, machine, 'starts') : [];
  });
}

/** Whether a job with `Once=yes` will not run, because a run of its content is known. */
function isFinished(snapshot: ClusterSnapshot, unit: string, hash: string): boolean {
  const { rerun = 0 } = snapshot.units.get(unit) ?? {};
  const facts = unitFactsIn(snapshot, unit, hash);
  if (!facts.isOnce) return false;
  const content = jobRunContentHash(snapshot, unit, facts);
  const run = snapshot.runs.get(unit)?.runs.findLast((each) => each.content === content);
  if (run === undefined || run.rerun < rerun) return false;
  // An open run can begin only in the boot for which it was permitted.
  const isOpen =
    run.outcome === 'open' && snapshot.machines.get(run.machine)?.bootId === run.bootId;
  return !isOpen || isOnceJobDone(snapshot.states.get(unit)?.get(run.machine)?.mark?.stage);
}

function starting(
  snapshot: ClusterSnapshot,
  unit: string,
  machine: string | null,
  outcome: CopyOutcomeAfterHold['outcome'],
): CopyOutcomeAfterHold {
  const { isOnce } = currentFactsOf(snapshot, unit);
  return { unit, machine, outcome, ...(isOnce ? { mayRunAgain: true } : {}) };
}
