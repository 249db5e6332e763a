import { backupGroupsOf } from '@muster/core/data/backup-groups';
import { requiredDirectoriesOf } from '@muster/core/data/kept-data';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementChange } from '@muster/core/interfaces/leadership';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment, Placement, RescheduleHistory } from '@muster/core/model/assignment';
import { isSameBackupGroup } from '@muster/core/model/backup-group';
import type { RequestedMove } from '@muster/core/model/move';
import { restartCountersFor } from '@muster/core/model/restart-counters';
import { waitsForTurn, takesTurns } from '@muster/core/model/rolling-update';
import type { Revision, Unit } from '@muster/core/model/unit';
import { isTriggerUnit } from '@muster/core/options/companions';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { previousDataOwners } from '@muster/core/projects/renamed-units';
import { isActive, isDown, processActivityOf } from '@muster/core/status/activity';
import {
  failureBlockingNewFile,
  fileDuringHaltedChange,
  rollingUpdateOf,
} from '@muster/core/status/failed-change';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { assignmentsOf, failuresToStore } from './plan-state.ts';
import type { DesiredPlacements, PlanState } from './plan-state.ts';
import { leavingAssignment, mustAwaitStopReport } from './leaving.ts';
import { nextMachineHistory, placementMachines, withLeftData } from './left-machines.ts';
import { isLoadedOrLaunched, isWanted, reportedState } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { fileChangeNeedsRestart, withAssignedFileHash } from '../model/rolling-units.ts';
import { copyKey } from '../hosts/copy-key.ts';
import { newFailoverHistory } from './failover-history.ts';
import { decideJobRuns, isSameJobRun } from './runs.ts';
import { timerFieldsFor } from './timer-fields.ts';
import { withUpdateMark } from './update-mark.ts';
import { withVolumeCheck } from './volume-check.ts';
import { latestCredentialRevision } from '../model/credential-index.ts';
import { stickyPinOf } from '../constraints/sticky.ts';

type Next = Omit<Assignment, 'modRevision'>;

/** Adds a change to the plan if the unit's stored records differ from the desired placements. */
export function addPlacementChange(plan: PlanState, name: string, wanted: DesiredPlacements): void {
  const { snapshot } = plan.model;
  const unit = snapshot.units.get(name);
  const current = snapshot.assignments.get(name);
  const placement = snapshot.placements.get(name);
  const all: PlacementChange['assign'][number][] = [];
  for (const place of wanted.values()) {
    const stored = current?.get(place.machine);
    const isRenewed =
      (stored === undefined || stored.role === 'successor') && plan.renewing.has(name);
    const copy = copyKey(name, place.machine);
    const hasTurn = isRenewed || plan.turns.has(copy);
    const hasCredentialTurn = plan.credentialTurns.has(copy);
    const usual =
      unit === undefined
        ? stored
        : assignmentFor(plan.model, unit, { place, stored, hasTurn, hasCredentialTurn });
    const next = usual !== undefined && plan.paused.has(copy) ? pausedAssignment(usual) : usual;
    if (next !== undefined) all.push(withRestartOf(plan, next, stored));
  }
  const unwanted = assignmentsOf(plan, name).filter(({ machine }) => !wanted.has(machine));
  const leaving = unwanted.filter((stored) => mustAwaitStopReport(plan, stored));
  for (const stored of leaving)
    all.push(leavingAssignment(stored, withdrawalReason(plan, stored, wanted)));
  const { assignments, runs } = decideJobRuns(plan, name, all);
  const assign = assignments
    .filter((next) => {
      const stored = current?.get(next.machine);
      const isSame = sameAssignment(stored, next) && isSameJobRun(stored?.run, next.run);
      return !isSame || stored?.restartOf !== next.restartOf;
    })
    .map((next) =>
      wanted.has(next.machine) && wasUp(plan, next) ? { ...next, wasUp: true as const } : next,
    )
    .map((next) => withUpdateMark(snapshot, next))
    .map((next) => withBundleMark(snapshot, withVolumeCheck(plan, next)));
  const removed = unwanted.filter((stored) => !leaving.includes(stored));
  const withdraw = removed.map((stored) => {
    return { machine: stored.machine, reason: withdrawalReason(plan, stored, wanted) };
  });
  const whileAbsent = absentOf(plan, name, { assign, removed });
  const whileShutDown = shutDownOf(plan, removed);
  const machines = placementMachines([...wanted.values(), ...leaving]);
  const failures = failuresToStore(plan, name) ?? newFailoverHistory(plan.model, name, wanted);
  const hash = machines.length === 0 ? keptContent(plan, unit) : undefined;
  const left = unit === undefined ? undefined : nextMachineHistory(placement, machines);
  const isSame =
    isSamePlacement(placement, { machines, failures, hash }) &&
    left?.length === placement?.left?.length;
  const pin = pinChange(plan, name, wanted);
  const hasOtherRecords = pin.pin !== undefined || runs !== undefined;
  if (assign.length === 0 && withdraw.length === 0 && isSame && !hasOtherRecords) return;
  const isNewSomewhere = assign.some(({ machine, isLeaving }) => {
    const stored = current?.get(machine);
    return (
      isLeaving !== true &&
      (stored === undefined || stored.isLeaving === true || stored.role === 'successor')
    );
  });
  plan.changes.push({
    unit: name,
    unitRevision: unit?.modRevision ?? 0,
    placementRevision: placement?.modRevision ?? 0,
    assign,
    withdraw,
    placement: placementOf(name, { machines, failures, hash }, withLeftData(snapshot, name, left)),
    ...(whileAbsent.length === 0 ? {} : { whileAbsent }),
    ...(whileShutDown.size === 0 ? {} : { whileShutDown }),
    ...(isNewSomewhere ? { lastCordon: snapshot.lastCordon } : {}),
    ...pin,
    ...(runs === undefined ? {} : { runs }),
  });
}

/**
 * Returns the machines that must still be absent when etcd commits the change, because the snapshot
 * may be stale. A unit that should not run at all needs no such guard, unless it has
 * `OnPartition=stop`.
 */
function absentOf(
  { model, displacedBy }: PlanState,
  name: string,
  { assign, removed }: { assign: PlacementChange['assign']; removed: readonly Assignment[] },
): string[] {
  const isWanted = isLoadedOrLaunched(model, name);
  const released = assign.filter(({ role }) => role === 'released');
  const left = removed.filter(({ onPartition }) => isWanted || onPartition === 'stop');
  const machines = [...released, ...left].map(({ machine }) => machine);
  const concerned = new Set(machines.concat(displacedBy.get(name) ?? []));
  return [...concerned].filter((machine) => model.absent.has(machine));
}

/**
 * Returns the shutdown records that must be unchanged when etcd commits the change. They are the
 * only evidence that a unit with `OnPartition=stop` has stopped on those machines.
 */
function shutDownOf({ model }: PlanState, removed: readonly Assignment[]): Map<string, Revision> {
  const { losses } = model.snapshot;
  return new Map(
    removed.flatMap(({ machine, onPartition }) => {
      const loss = onPartition === 'stop' ? losses.get(machine) : undefined;
      const isConfirmed = loss?.hasShutDown === true && model.absent.has(machine);
      return isConfirmed ? [[machine, loss.modRevision] as const] : [];
    }),
  );
}

export function placementOf(
  unit: string,
  { machines, failures, hash }: PlacementContent,
  left: Placement['left'],
): PlacementChange['placement'] {
  if (machines.length === 0 && failures === null && hash === undefined && left === undefined)
    return null;
  return {
    unit,
    machines,
    ...(failures === null ? {} : { failures }),
    ...(hash === undefined ? {} : { hash }),
    ...(left === undefined ? {} : { left }),
  };
}

interface PlacementContent {
  readonly machines: Placement['machines'];
  readonly failures: RescheduleHistory | null;
  /** The hash of the file that an unplaced unit gets when it is placed. See `Placement.hash`. */
  readonly hash?: string | undefined;
}

/** Returns the file that a unit without a machine comes back with. Undefined means the latest. */
function keptContent({ model, turns }: PlanState, unit: Unit | undefined): string | undefined {
  if (unit === undefined || turns.has(copyKey(unit.name, null))) return undefined;
  if (!isWanted(unit) && failureBlockingNewFile(model.snapshot, unit) === null) return undefined;
  const { snapshot } = model;
  const { hash } = withAssignedFileHash(unit, snapshot);
  if (hash !== unit.hash) return hash;
  // Record that the unit has run with the new file, which matters if the change fails.
  const hasRun =
    snapshot.assignments.has(unit.name) || snapshot.placements.get(unit.name)?.hash === hash;
  return hasRun && unit.rolling !== undefined && rollingUpdateOf(snapshot, unit.name) !== null
    ? hash
    : undefined;
}

function withdrawalReason(
  { model, withdrawalReasons }: PlanState,
  stored: Assignment,
  wanted: DesiredPlacements,
): string {
  const unit = model.snapshot.units.get(stored.unit);
  if (unit === undefined) return 'the unit was destroyed';
  if (unit.desiredState === 'inactive') return 'the unit is to be inactive';
  const why = withdrawalReasons.get(copyKey(stored.unit, stored.machine));
  if (why !== undefined) return why;
  if (stored.isLeaving === true) return stored.reason;
  if (stored.role === 'successor') return 'it does not move there after all';
  const holder = wanted.values().find(({ role }) => role === 'holder');
  if (holder === undefined) return 'a template does not run';
  const where = `on ${holder.machine}`;
  return stored.role === 'released' ? `it is up ${where}` : `it belongs ${where}`;
}

interface Place {
  readonly place: Pick<Assignment, 'machine' | 'role' | 'reason'>;
  readonly stored: Assignment | undefined;
  /** Whether the copy has its turn in a rolling update, and so gets the latest file now. */
  readonly hasTurn?: boolean;
  /** Whether the copy gets the latest values of its credentials now. */
  readonly hasCredentialTurn?: boolean;
}

/**
 * Builds the assignment of a unit to one machine. A released copy keeps its file and counters. A
 * holder gets those of the unit, but in a rolling update only when its turn comes.
 */
export function assignmentFor(
  model: Model,
  unit: Unit,
  { place, stored, hasTurn = false, hasCredentialTurn = false }: Place,
): Next {
  const isKept = place.role === 'released' && stored !== undefined;
  const spec = (hasTurn ? model.pending.get(unit.name) : undefined) ?? model.specs.get(unit.name);
  // A renamed unit must never start beside the old unit: see `mustWithholdUnitFile`.
  const isWaitingRename =
    place.role === 'successor' && previousDataOwners(model.snapshot, unit.name).length > 0;
  const { hash, restarts, starts } = isKept
    ? { hash: stored.hash, restarts: stored.restarts, starts: stored.starts ?? 0 }
    : contentFor(model, unit, { place, stored, hasTurn }, spec?.hash);
  const facts = hash === spec?.hash ? spec : unitFactsIn(model.snapshot, unit.name, hash);
  const isBound = isKept
    ? stored.onPartition === 'stop'
    : isWaitingRename || facts.requirements.onPartition === 'stop';
  const { desiredState } = isKept ? stored : unit;
  const backup = isKept ? stored.backup : backupGroupFor(model.snapshot, unit, stored);
  const directories = backup ? [] : requiredDirectoriesOf(model.snapshot, unit.name, hash);
  const next: Next = {
    unit: unit.name,
    machine: place.machine,
    hash,
    desiredState: desiredState === 'launched' && place.role !== 'successor' ? 'launched' : 'loaded',
    restarts,
    incarnation: isKept ? stored.incarnation : unit.createRevision,
    role: place.role,
    reason: place.reason,
    ...(starts === 0 ? {} : { starts }),
    ...(isBound ? { onPartition: 'stop' } : {}),
    ...(backup === undefined ? {} : { backup }),
    ...(directories.length === 0 ? {} : { directories }),
  };
  Object.assign(next, timerFieldsFor(model, unit, next, stored));
  const credentialRevision = credentialRevisionFor(model, next, stored, hasCredentialTurn);
  return credentialRevision === 0 ? next : { ...next, credentialRevision };
}

/** A unit that its project no longer lists, but has not pruned, stays in its group. */
function backupGroupFor(snapshot: ClusterSnapshot, unit: Unit, stored: Assignment | undefined) {
  const project = unit.project && snapshot.projects.get(unit.project.name);
  if (project === undefined) return undefined;
  const revision = currentProjectRevision(snapshot, project);
  if (revision?.units.has(unit.name) !== true) return stored?.backup;
  return backupGroupsOf(snapshot, revision).get(unit.name);
}

/** Carries `Assignment.restartOf` over for a launched holder, unless this plan changes it. */
function withRestartOf(plan: PlanState, next: Next, stored: Assignment | undefined): Next {
  const decided = plan.checkRestarts.get(copyKey(next.unit, next.machine));
  const restartOf = decided === undefined ? stored?.restartOf : decided;
  const isToRun = next.role === 'holder' && next.desiredState === 'launched';
  return restartOf == null || !isToRun ? next : { ...next, restartOf };
}

/** Marks an assignment as paused, and stops the unit if it is a timer, socket or path unit. */
function pausedAssignment(usual: Next): Next {
  const desiredState = isTriggerUnit(usual.unit) ? 'loaded' : usual.desiredState;
  return { ...usual, desiredState, isPaused: true };
}

/** Chooses a copy's file and counters. `present` is the file that the unit has elsewhere. */
function contentFor(
  { snapshot }: Model,
  unit: Unit,
  { place: { machine }, stored, hasTurn }: Place,
  present = unit.hash,
): Pick<Assignment, 'hash' | 'restarts'> & { readonly starts: number } {
  const counters = restartCountersFor(unit, machine);
  const { rolling } = unit;
  if (rolling === undefined) return { hash: unit.hash, ...counters };
  const failure = failureBlockingNewFile(snapshot, unit);
  const isDue = hasTurn === true || !takesTurns(unit);
  if (failure === null && isDue) return { hash: unit.hash, ...counters };
  const waits = stored !== undefined && waitsForTurn(unit, stored);
  const own =
    waits && rolling.isFileOnly !== true ? { ...counters, restarts: stored.restarts } : counters;
  if (failure === null) return { hash: stored?.hash ?? present, ...own };
  const isRestarted = own.restarts > (stored?.restarts ?? 0) || own.starts > (stored?.starts ?? 0);
  return {
    hash: fileDuringHaltedChange(snapshot, { unit, failure }, { stored, present, isRestarted }),
    ...own,
  };
}

/** Compares all fields except `run` and `restartOf`, which are added later. */
export function sameAssignment(a: Assignment | undefined, b: Next): boolean {
  return (
    a !== undefined &&
    a.hash === b.hash &&
    a.desiredState === b.desiredState &&
    a.restarts === b.restarts &&
    (a.starts ?? 0) === (b.starts ?? 0) &&
    (a.credentialRevision ?? 0) === (b.credentialRevision ?? 0) &&
    a.incarnation === b.incarnation &&
    a.role === b.role &&
    a.onPartition === b.onPartition &&
    a.isLeaving === b.isLeaving &&
    a.isPaused === b.isPaused &&
    a.needsLease === b.needsLease &&
    a.catchUp?.since === b.catchUp?.since &&
    a.catchUp?.limitMs === b.catchUp?.limitMs &&
    a.directories?.join() === b.directories?.join() &&
    isSameBackupGroup(a.backup, b.backup)
  );
}

/** Whether the stored placement already has these machines, failures and hash. */
export function isSamePlacement(
  stored: Placement | undefined,
  { machines, failures, hash }: PlacementContent,
): boolean {
  const known = stored?.machines ?? [];
  return (
    stored?.hash === hash &&
    known.length === machines.length &&
    machines.every(
      ({ machine, role }, i) => known[i]?.machine === machine && known[i].role === role,
    ) &&
    JSON.stringify(stored?.failures ?? null) === JSON.stringify(failures)
  );
}

/**
 * Returns the `credentialRevision` of a new assignment. A copy keeps its old one until its turn,
 * unless it is started anyway: then it gets the latest, which saves a second restart.
 */
function credentialRevisionFor(
  model: Model,
  next: Next,
  stored: Assignment | undefined,
  hasTurn: boolean,
): Revision {
  const kept = stored?.credentialRevision ?? 0;
  const latest = latestCredentialRevision(model, next);
  if (latest <= kept || next.role === 'released') return kept;
  return hasTurn || stored === undefined || startsAnew(model, stored, next) ? latest : kept;
}

function startsAnew({ snapshot: { files } }: Model, stored: Assignment, next: Next): boolean {
  if (stored.incarnation !== next.incarnation) return true;
  if (next.desiredState !== 'launched') return false;
  if (stored.desiredState !== 'launched' || stored.restarts < next.restarts) return true;
  if (stored.hash === next.hash) return false;
  const [before, after] = [files.get(stored.hash), files.get(next.hash)];
  return before !== undefined && after !== undefined && fileChangeNeedsRestart(before, after);
}

/**
 * Returns the part of a change that concerns `home/<unit>`. A sticky unit gets its pin in the
 * transaction that assigns it, and each later change compares that record. Any other unit that is
 * placed loses its pin, because it may write newer data elsewhere from then on.
 */
function pinChange(
  { model: { snapshot, specs }, renewing }: PlanState,
  name: string,
  wanted: DesiredPlacements,
): Pick<PlacementChange, 'pin' | 'pinRevision'> {
  const unit = renewing.get(name) ?? specs.get(name);
  const stored = snapshot.pins.get(name);
  if (unit === undefined || (stored === undefined && !unit.requirements.isSticky)) return {};
  const pinRevision = stored?.modRevision ?? 0;
  const holder = wanted.values().find(({ role }) => role === 'holder')?.machine;
  if (!unit.requirements.isSticky) return holder === undefined ? {} : { pinRevision, pin: null };
  const before = holder === undefined ? undefined : snapshot.assignments.get(name)?.get(holder);
  // An existing assignment must not override a pin that a user has moved or forgotten.
  const decides =
    stored === undefined ? snapshot.machines.has(holder ?? '') : before?.role !== 'holder';
  const machine = (decides ? holder : undefined) ?? stickyPinOf(snapshot, unit);
  const hasInherited = holder !== undefined && stored?.inheritedFrom !== undefined;
  if (machine === null) return { pinRevision };
  const reason = unit.isPinnedForFollowers && { isForFollowers: true as const };
  if (machine !== stored?.machine || hasInherited) {
    const hostname = snapshot.machines.get(machine)?.hostname;
    return {
      pinRevision,
      pin: { machine, ...(hostname !== undefined && { hostname }), ...reason },
    };
  }
  const { isForFollowers, unit: _unit, modRevision: _revision, ...fields } = stored;
  if (isForFollowers === unit.isPinnedForFollowers) return { pinRevision };
  return { pinRevision, pin: { ...fields, ...reason } };
}

/**
 * Computes `Assignment.wasUp` for a new assignment. Later assignments inherit the flag, or else
 * each attempt would take down one more instance. A restart outside a rolling update clears it,
 * which is how an operator accepts that the unit is skipped.
 */
function wasUp(plan: PlanState, next: Omit<Assignment, 'modRevision'>): boolean {
  const { unit, machine, role, desiredState } = next;
  const { model } = plan;
  if (role !== 'holder') return false;
  if (desiredState === 'loaded') return wasLoadedCopyUp(model, next);
  if (!model.snapshot.assignments.has(unit) && !plan.activeMoves.has(unit)) return false;
  const spec = model.specs.get(unit);
  const earlier = assignmentsOf(plan, unit).filter(
    (each) => each.machine === machine || spec?.requirements.isGlobal !== true,
  );
  const isMarked = earlier.some((each) => each.wasUp === true && each.desiredState === 'launched');
  const stored = earlier.find((each) => each.machine === machine && isHolder(each));
  if (stored !== undefined) {
    const key = copyKey(unit, machine);
    const hasTurn = plan.turns.has(key) || plan.credentialTurns.has(key);
    if (hasTurn) return isMarked || isActive(reportedState(model, unit, machine));
    return isMarked && stored.restarts === next.restarts && stored.incarnation === next.incarnation;
  }
  // A `stop-first` move has removed the unit's state, so ask the move whether the unit was up.
  const move: Partial<RequestedMove> | undefined = plan.activeMoves.get(unit);
  if (move !== undefined) return move.down?.includes(unit) !== true;
  return (
    isMarked ||
    earlier.some((each) => {
      const state = reportedState(model, unit, each.machine);
      // A lost machine has no states. Assume that its launched services were up.
      return state === null
        ? each.desiredState === 'launched' && spec?.endsWhenDone !== true
        : isActive(state);
    })
  );
}

/** A loaded copy that its update has made fail keeps the flag, so that a rollback starts it. */
function wasLoadedCopyUp(model: Model, next: Next): boolean {
  const unit = model.snapshot.units.get(next.unit);
  const stored = model.snapshot.assignments.get(next.unit)?.get(next.machine);
  if (unit?.desiredState !== 'loaded' || !takesTurns(unit) || stored === undefined) return false;
  if (stored.restarts !== next.restarts || stored.incarnation !== next.incarnation) return false;
  if (stored.hash === next.hash) return stored.wasUp === true;
  const state = reportedState(model, next.unit, next.machine);
  if (state === null || !isDown(state)) return true;
  return stored.wasUp === true && processActivityOf(state) === 'failed';
}

/** Sets `Assignment.hasTrees` if the assigned file names any bundle. */
export function withBundleMark(snapshot: ClusterSnapshot, next: Next): Next {
  const { bundles } = unitFactsIn(snapshot, next.unit, next.hash);
  return bundles.length === 0 ? next : { ...next, hasTrees: true };
}
