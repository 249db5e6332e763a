/*
 * How a rolling update gives a new unit file to the instances of a template, a few at a time.
 *
 * A unit that is written with `rolling` has its new file in etcd, but its assignment keeps the old
 * one. Each copy then goes through these states:
 *
 * - Waiting: it has the old file. `turns/turns.ts` gives it its turn when `MaxUnavailable=` allows
 *   that, or at once if the change interrupts nothing. A turn may also be a move to another
 *   machine.
 * - Updated: its assignment has the new file, so its agent restarts it if that is needed.
 * - Available: it has been up with the new file for `MinReadySec=`, and the proxies reach it
 *   (`proxy-reach.ts` in core). That makes room for more turns.
 *
 * This file judges the update as a whole, in each plan and before any turn is given. The result is
 * stored in `change/<name>`, whose states are:
 *
 * - Running: the record exists and has no failure. When it is created, it notes the last healthy
 *   version of each instance, which is its old file if some copy has been up with that.
 * - Halted: an updated copy has failed (`faults.ts`), or the new version has exceeded
 *   `RouteErrorLimit=`. No further copy of that request gets its turn. The failure lists the copies
 *   that go back to their last healthy version (`rollbacks.ts`). The update runs again when the
 *   units get another file, after `musterctl rollout retry`, or when the failed copy has recovered
 *   (`failure-recovery.ts`).
 * - Complete: all copies on machines with a running agent are available, any `CanarySec=` and error
 *   check have passed, and no surge copy is left (`blue-green.ts`). The record is removed.
 *
 * These rules must always hold:
 *
 * - The record is written before the assignments that follow from it, and their transactions
 *   compare its revision. So the way back is stored before the first copy loses its old file.
 * - A plan that finds a new failure stores it, and is then dropped (`leader/term.ts`). Its turns
 *   were decided without that failure.
 * - A later request reuses the record, so a series of bad versions does not displace the last
 *   healthy one.
 * - A turn is stored in the assignment, and a rollback in the record. A new leader thus restarts no
 *   copy twice. Only the waiting times are in memory, and they begin again.
 */

import type { Assignment } from '@muster/core/model/assignment';
import { movesUnderWay } from '@muster/core/model/move';
import { waitsForTurn, takesTurns } from '@muster/core/model/rolling-update';
import type {
  RollingUpdate,
  RollingUpdateFields,
  ChangeFailure,
  RollingRequestGroup,
} from '@muster/core/model/rolling-update';
import type { Unit } from '@muster/core/model/unit';
import { findBlockingFailure, changeFailureOfFile } from '@muster/core/status/failed-change';
import { keptCopiesOf } from '@muster/core/status/kept-copies';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import {
  hasReachedDesiredState,
  isFinishedOrSkipped,
  isRunning,
  upToDateState,
} from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { isMoveForLatestChange } from '../moves/move-progress.ts';
import { isAddressUnpublished } from '../model/copy-address.ts';
import { judgeReach } from '../placement/availability.ts';
import type { PlanState } from '../placement/plan-state.ts';
import {
  advanceBlueGreenStages,
  blueGreenStageIn,
  hasSurgeCopies,
  surgeFaultOf,
} from './blue-green.ts';
import { awaitsErrorCheck, judgeErrorChecks, needsErrorCheck } from './error-checks.ts';
import type { ErrorVerdicts } from './error-checks.ts';
import {
  crashDuringChange,
  crashFaultOf,
  reachFaultOf,
  requirementsOf,
  rollingUpdateFaultOf,
  watchesInParallel,
} from './faults.ts';
import type { ChangeFault } from './faults.ts';
import { recoveredFailedCopy } from './failure-recovery.ts';
import { hasRunningAgent, isAssignmentCurrent } from './members.ts';
import { workloadOf } from '../model/workload.ts';
import type { ChangeMember, ChangeMembers } from '../model/workload.ts';
import { markForRollback, mayRollBack } from './rollbacks.ts';

/** The status of the rolling update of one template or unit, before this plan gives turns. */
export interface RollingUpdateStatus {
  readonly record: RollingUpdateFields;
  /** Whether all copies on machines with an agent are updated, and at least one is available. */
  readonly isComplete: boolean;
  /** Whether the change still needs a new copy that has been up for `CanarySec=`, or its error check. */
  readonly awaitsCanary: boolean;
  /** The copies that this plan newly marks for a rollback. */
  readonly rollbacks: readonly ChangeMember[];
}

type LastHealthyVersions = RollingUpdate['lastHealthy'];

/** The most forgiven crashes to store. The oldest are of invocations that no state mentions. */
const maxForgiven = 64;

/** Evaluates one rolling update. `stored` is null if the change is only beginning. */
export function evaluateRollingUpdate(
  plan: PlanState,
  name: string,
  stored: RollingUpdate | null,
): RollingUpdateStatus {
  const { model } = plan;
  const all = workloadOf(model, name);
  const requests = requestsOf(model, all.units, stored);
  const isLive = ({ rolling }: Unit): boolean => requests.some(({ id }) => id === rolling?.id);
  const members = {
    units: all.units.filter(isLive),
    waiting: all.waiting,
    updated: all.updated.filter(({ unit }) => isLive(unit)),
  };
  const lastHealthy = withoutOutdated(
    model,
    stored?.lastHealthy ?? lastHealthyVersions(model, all),
  );
  const remaining = withoutClearedFailures(plan, all, stored);
  const trials = (stored?.trials ?? []).filter((id) => isOnTrial(plan, members, id));
  const before = { lastHealthy, requests, trials, ...remaining };
  // The snapshot still has a failure that is cleared here, so leave new faults to the next plan.
  const isClearing = remaining.failures.length < (stored?.failures.length ?? 0);
  const { ended, faults } = judgeErrorChecks(plan, name, before);
  // An instance that was added later is in no request, but may have the version with the errors.
  const updated = all.updated.filter(
    ({ unit }) => isLive(unit) || findBlockingFailure(before.failures, unit)?.code === 'errors',
  );
  const since = stored?.createRevision ?? Infinity;
  const { failures, rollbacks } = isClearing
    ? { failures: remaining.failures, rollbacks: [] }
    : withFaults(plan, { ...members, updated }, before, faults, since);
  const { isAvailable, awaitsCanary } = availabilityOf(plan, members, before);
  const hasSucceeded = failures.length === 0 && !isClearing && isAvailable && !awaitsCanary;
  const isComplete = hasSucceeded && !hasSurgeCopies(model, name);
  const staged = advanceBlueGreenStages(plan, members, { ...before, failures });
  // A verdict takes effect in the next plan, so that it is stored before the record is removed.
  const checked = staged.map((request) => {
    const errorCheck = ended.get(request.id);
    return errorCheck === undefined ? request : { ...request, errorCheck };
  });
  const evaluated = { ...before, failures, requests: checked };
  const record =
    failures.length === 0 || isClearing ? evaluated : withoutCompleted(plan, members, evaluated);
  return { record, isComplete, awaitsCanary, rollbacks };
}

/**
 * Removes completed requests from a record that a failure keeps alive, possibly for months. Their
 * files become the last healthy ones, as does a working file that was forced on an instance.
 */
function withoutCompleted(
  plan: PlanState,
  members: ChangeMembers,
  record: RollingUpdateFields,
): RollingUpdateFields {
  const { model } = plan;
  const isHalted = (unit: Unit): boolean => findBlockingFailure(record.failures, unit) !== null;
  const requests = record.requests.filter(({ id }) => {
    const isOwn = ({ rolling }: Unit): boolean => rolling?.id === id;
    const units = members.units.filter(isOwn);
    if (units.some(isHalted)) return true;
    const waiting = members.waiting.filter(({ unit }) => isOwn(unit));
    const updated = members.updated.filter(({ unit }) => isOwn(unit));
    const { isAvailable, awaitsCanary } = availabilityOf(plan, { units, waiting, updated }, record);
    return !isAvailable || awaitsCanary;
  });
  const newer = [...record.lastHealthy].flatMap(([name, lastHealthy]) => {
    const unit = model.snapshot.units.get(name);
    if (unit === undefined || unit.hash === lastHealthy || model.pending.has(name)) return [];
    const isOpen = requests.some(({ id }) => id === unit.rolling?.id);
    if (isOpen || changeFailureOfFile(record, unit.hash) !== null) return [];
    const copies = [...(model.snapshot.assignments.get(name)?.values() ?? [])];
    const works = copies.some((copy) => copy.hash === unit.hash && hasBeenUp(model, copy));
    return works ? [[name, unit.hash] as const] : [];
  });
  const lastHealthy =
    newer.length === 0 ? record.lastHealthy : new Map([...record.lastHealthy, ...newer]);
  return { ...record, requests, lastHealthy };
}

/** Lists the active requests. A unit's `rolling.id` cannot tell, because it is never cleared. */
function requestsOf(
  model: Model,
  units: readonly Unit[],
  stored: RollingUpdate | null,
): RollingRequestGroup[] {
  const ids = new Set(units.map(({ rolling }) => rolling?.id));
  const known = (stored?.requests ?? []).filter(({ id }) => ids.has(id));
  const added = new Map<string, boolean>();
  for (const { name, hash, rolling } of units) {
    if (rolling === undefined || !model.pending.has(name)) continue;
    if (known.some(({ id }) => id === rolling.id)) continue;
    // Restarting with a file that is not known to be good yet counts as a change of the file.
    const isSame =
      model.specs.get(name)?.hash === hash && (stored?.lastHealthy.get(name) ?? hash) === hash;
    added.set(rolling.id, added.get(rolling.id) !== false && isSame);
  }
  const requests = [...added].map(([id, isRestart]): RollingRequestGroup => {
    if (isRestart) return { id, isRestart };
    const isChecked = units.some(
      (unit) =>
        unit.rolling?.id === id &&
        unit.desiredState === 'launched' &&
        needsErrorCheck(model, unit, stored),
    );
    return isChecked ? { id, errorCheck: { result: 'pending' } } : { id };
  });
  return [...known, ...requests];
}

/**
 * Finds the file to roll each waiting instance back to: its old one, if some instance has been up
 * with it. A file of which no copy has a state is assumed to be good, as for `Assignment.wasUp`.
 */
function lastHealthyVersions(
  model: Model,
  { units, waiting, updated }: ChangeMembers,
): Map<string, string> {
  const copies = [...waiting, ...updated].map(({ copy }) => copy);
  const working = new Set(
    [...Map.groupBy(copies, ({ hash }) => hash)].flatMap(([hash, same]) => {
      const known = same.filter(
        ({ unit, machine }) => upToDateState(model, unit, machine) !== null,
      );
      return known.length === 0 || known.some((copy) => hasBeenUp(model, copy)) ? [hash] : [];
    }),
  );
  return new Map(
    units.flatMap(({ name }) => {
      const old = model.pending.has(name) ? model.specs.get(name)?.hash : undefined;
      return old !== undefined && working.has(old) ? [[name, old] as const] : [];
    }),
  );
}

/** Drops rollback targets of kept units, whose file from the backup may be long outdated. */
function withoutOutdated(
  { snapshot, kept }: Model,
  lastHealthy: LastHealthyVersions,
): LastHealthyVersions {
  if (kept.size === 0) return lastHealthy;
  const rest = [...lastHealthy].filter(([name, hash]) =>
    keptCopiesOf(snapshot, name).every((copy) => copy.hash === hash),
  );
  return rest.length === lastHealthy.size ? lastHealthy : new Map(rest);
}

function hasBeenUp(model: Model, { unit, machine }: Assignment): boolean {
  if (upToDateState(model, unit, machine)?.check?.hasPassed === true) return true;
  return isRunning(model, unit, machine) || isFinishedOrSkipped(model, unit, machine);
}

function withoutClearedFailures(
  plan: PlanState,
  { units }: ChangeMembers,
  stored: RollingUpdate | null,
): Pick<RollingUpdate, 'failures' | 'forgiven'> {
  const { model } = plan;
  const all = stored?.failures ?? [];
  const forgiven = [...(stored?.forgiven ?? [])];
  const failures = all.filter((failure) => {
    const held = units.filter((unit) => findBlockingFailure(all, unit) === failure);
    if (held.length === 0) return false;
    if (failure.code === 'companion') return hasCause(model, failure);
    const copy = recoveredFailedCopy(plan, failure);
    const crash = copy && crashDuringChange(model, copy);
    if (crash !== null) forgiven.push(crash.invocationId ?? '');
    return copy === null;
  });
  return { failures, forgiven: forgiven.slice(-maxForgiven) };
}

function hasCause({ snapshot }: Model, { id }: ChangeFailure): boolean {
  return [...snapshot.changes.values()].some(({ failures }) =>
    failures.some((failure) => failure.id === id && failure.code !== 'companion'),
  );
}

/**
 * Whether a loss of this machine would still be blamed on the change. A machine that is cut off
 * stays present until its lease expires, so that time is added.
 */
function isOnTrial(plan: PlanState, members: ChangeMembers, id: string): boolean {
  const { model, upTimer, options } = plan;
  const copy = members.updated.find((each) => each.copy.machine === id)?.copy;
  if (copy === undefined) return false;
  if (!hasReachedDesiredState(model, copy.unit, id)) return true;
  const ms = requirementsOf(model, copy).availability.minReadyMs + options.certainAfterMs;
  return !upTimer.hasLasted(model.snapshot, copy, ms);
}

/**
 * Adds new failures and rollbacks.
 * @param since - the create revision of the record; older assignments are of a completed change
 */
function withFaults(
  plan: PlanState,
  members: ChangeMembers,
  record: RollingUpdateFields,
  faults: ErrorVerdicts['faults'],
  since: number,
): Pick<RollingUpdateStatus, 'rollbacks'> & Pick<RollingUpdate, 'failures'> {
  const { model } = plan;
  let { failures } = record;
  const rollbacks: ChangeMember[] = [];
  const note = (unit: Unit, machine: string, fault: ChangeFault, isOfVersion = false): void => {
    const { name, hash, rolling } = unit;
    const found = record.requests.find(({ id }) => id === rolling?.id);
    if (found === undefined || findBlockingFailure(failures, unit) !== null) return;
    const { stage: _stage, errorCheck: _check, ...request } = found;
    // An instance never fails the last healthy version, so that a rollback to it stays possible.
    if (!isOfVersion && request.isRestart !== true && record.lastHealthy.get(name) === hash) return;
    failures = [...failures, { ...request, hash, unit: name, machine, ...fault, rolledBack: [] }];
  };
  for (const { instance, machine, ...fault } of faults) note(instance, machine, fault, true);
  for (const member of members.updated.filter(isAssignmentCurrent)) {
    const { unit, copy } = member;
    const fault = vanishingOf(plan, record, copy.machine) ?? faultOfMember(plan, member);
    if (fault === null && !isVersionRolledBack(model, member, { ...record, failures })) continue;
    if (fault !== null) note(unit, copy.machine, fault);
    if (copy.modRevision < since || !mayRollBack(plan, member, { ...members, failures })) continue;
    failures = markForRollback(failures, member);
    rollbacks.push(member);
  }
  for (const member of members.waiting) {
    const fault = surgeFaultOf(plan, member);
    if (fault !== null) note(member.unit, fault.machine, fault, true);
  }
  for (const move of model.snapshot.moves?.moves ?? []) {
    if (move.isOver !== true || !isMoveForLatestChange(model, move)) continue;
    const unit = members.waiting.find((each) => move.units.includes(each.unit.name))?.unit;
    const reason = move.failure ?? move.reason;
    if (unit !== undefined) note(unit, move.to, { code: 'failed', reason, invocationId: null });
  }
  return { failures, rollbacks };
}

/**
 * Whether a copy without a fault of its own is rolled back. Too many errors are the fault of a version.
 * So is a failure in a rolling update that did not wait, where all copies may be about to crash.
 */
function isVersionRolledBack(
  model: Model,
  { unit, copy }: ChangeMember,
  { failures, requests }: RollingUpdateFields,
): boolean {
  const failure = findBlockingFailure(failures, unit);
  if (failure === null) return false;
  if (failure.code === 'errors') return true;
  return watchesInParallel(model, copy) && blueGreenStageIn(requests, unit) === undefined;
}

function vanishingOf(
  { model, options }: PlanState,
  { trials }: RollingUpdateFields,
  machine: string,
): ChangeFault | null {
  if (!options.absentSince.has(machine) || !trials.includes(machine)) return null;
  if (model.snapshot.maintenance.get(machine)?.task?.state === 'rebooting') return null;
  const reason = 'its machine has vanished before the new copy had proven itself';
  return { code: 'vanished', reason, invocationId: null };
}

/** Returns the copy's fault. A rolling move tries other machines first, unless a health check fails. */
function faultOfMember(plan: PlanState, { unit, copy }: ChangeMember): ChangeFault | null {
  const { model } = plan;
  const isTriedElsewhere = movesUnderWay(model.snapshot.moves).some(({ asker, units }) => {
    return asker.type === 'rolling' && units.includes(unit.name);
  });
  if (!isTriedElsewhere) return rollingUpdateFaultOf(model, copy) ?? reachFaultOf(plan, copy);
  if (requirementsOf(model, copy).check !== null) return rollingUpdateFaultOf(model, copy);
  const crash = crashFaultOf(model, copy);
  return crash?.code === 'crashed' ? crash : null;
}

function availabilityOf(
  { model, upTimer }: PlanState,
  { units, waiting, updated }: ChangeMembers,
  { lastHealthy, trials, failures, requests }: RollingUpdateFields,
): { readonly isAvailable: boolean; readonly awaitsCanary: boolean } {
  const { snapshot } = model;
  const hasLasted = (member: ChangeMember, ms: number): boolean => {
    const { unit, machine } = member.copy;
    if (!isAssignmentCurrent(member) || !hasReachedDesiredState(model, unit, machine)) return false;
    if (isAddressUnpublished(model, unit, machine)) return false;
    const isReached = judgeReach({ model, upTimer }, member.copy).type === 'reached';
    return upTimer.hasLasted(snapshot, member.copy, ms) && isReached;
  };
  const [available, unavailable] = [[] as ChangeMember[], [] as ChangeMember[]];
  for (const member of updated) {
    const { minReadyMs } = requirementsOf(model, member.copy).availability;
    // The surge copies have run this version for that long already.
    const isProven =
      watchesInParallel(model, member.copy) &&
      blueGreenStageIn(requests, member.unit) === 'restarting';
    (hasLasted(member, isProven ? 0 : minReadyMs) ? available : unavailable).push(member);
  }
  const rolled = units.filter(takesTurns);
  const needsCanary = rolled.some((unit) => {
    const { name, hash } = unit;
    if (findBlockingFailure(failures, unit) !== null) return false;
    // The surge copies have served for `CanarySec=` already.
    if (blueGreenStageIn(requests, unit) === 'restarting') return false;
    const { replacement } = unitFactsIn(snapshot, name, hash).requirements;
    return replacement.hasCanary === true && lastHealthy.get(name) !== hash;
  });
  // A request that has not begun must not keep the copies of another one from becoming available.
  const begun = updated.length > 0 ? updated.map(({ unit }) => unit) : rolled;
  const awaitsCounts = begun.some(
    (unit) => awaitsErrorCheck(requests, unit) && findBlockingFailure(failures, unit) === null,
  );
  const hasCanary = (): boolean =>
    available.some((each) =>
      hasLasted(each, requirementsOf(model, each.copy).replacement.canaryMs),
    );
  const isBusy =
    waiting.some(({ copy }) => hasRunningAgent(model, copy.machine)) ||
    unavailable.some(
      ({ copy }) => hasRunningAgent(model, copy.machine) || trials.includes(copy.machine),
    ) ||
    rolled.some((unit) => isBetweenMachines(model, unit));
  return {
    isAvailable: rolled.length === 0 || (!isBusy && available.length > 0),
    awaitsCanary: (needsCanary && !hasCanary()) || awaitsCounts,
  };
}

/** Whether an old copy of the unit still has to stop. */
function isBetweenMachines({ snapshot, hosts }: Model, unit: Unit): boolean {
  const copies = [...(snapshot.assignments.get(unit.name)?.values() ?? [])];
  if (copies.length === 0) return (snapshot.states.get(unit.name)?.size ?? 0) > 0;
  return copies.some((copy) => {
    const isOld = copy.role === 'released' ? waitsForTurn(unit, copy) : copy.isLeaving === true;
    return isOld && hasRunningAgent({ hosts }, copy.machine);
  });
}
