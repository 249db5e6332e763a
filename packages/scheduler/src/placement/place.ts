import type { Assignment } from '@muster/core/model/assignment';
import { previousDataOwners } from '@muster/core/projects/renamed-units';
import { addUnit, markUnitIncoming, removeUnit } from '../hosts/host.ts';
import { findReplacerOnHost } from '../constraints/replaces.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import { assignmentsOf, evict, failuresToStore, isMachineForgotten } from './plan-state.ts';
import type { DesiredPlacements, PlanState, UnitOnHost } from './plan-state.ts';
import { isMachineCertainlyGone, machinesStillStopping } from './leaving.ts';
import type { EvictionMove, PreemptionOutlook } from './preempt.ts';
import { scoreReason } from '../selection/score.ts';
import { chooseHost } from './choose-host.ts';
import type { UnitToPlace } from './choose-host.ts';
import { describeDataLocation, stickyPinOf } from '../constraints/sticky.ts';
import type { UnplacedUnit } from './plan.ts';
import { copyKey } from '../hosts/copy-key.ts';

/** Finds a machine for a unit, or records why there is none. */
export function placeUnit(plan: PlanState, toPlace: UnitToPlace): void {
  const { unit, wanted, absentHolder } = toPlace;
  const reservedHost = plan.groupReservations.get(unit.name);
  if (absentHolder !== null && !mayReplaceHolder(plan, unit, absentHolder)) {
    if (reservedHost !== undefined) markUnitIncoming(reservedHost, unit.name);
    return;
  }
  const moveReason = absentHolder === null ? null : abandonMachine(plan, wanted, absentHolder);
  releaseReservations(plan, unit.name);
  const successor = plan.successors.get(unit.name)?.to;
  const isWantedOn = (id: string): boolean => wanted.has(id) || id === successor;
  const endingOn = machinesStillStopping(plan, unit.name, isWantedOn);
  recordWithdrawalReason(plan, unit, endingOn);
  if (absentHolder === null) recordFailureReason(plan, unit);
  const { best, alsoPlaced = [], refusals } = chooseHost(plan, toPlace, endingOn, reservedHost);
  if (best === null) {
    plan.unplaced.push(unplacedOf(plan, unit, refusals));
    if (endingOn.length > 0) {
      // Reserve a machine while the unit still stops elsewhere, so that one is left for it.
      const later = chooseHost(plan, toPlace, [], reservedHost).best;
      if (later?.availability.type === 'free') reserveHost(plan, unit, later.host);
    }
    reserveInheritedPin(plan, unit);
    return;
  }
  const { host, availability } = best;
  const why = scoreReason(plan.model, unit, host);
  addUnit(host, unit);
  for (const other of alsoPlaced) reserve(plan, other, host);
  if (availability.type !== 'free')
    return waitForPreemption(plan, { unit, host }, availability, absentHolder?.machine ?? null);
  if (absentHolder !== null && isBound(unit, absentHolder)) {
    // The unit has certainly stopped on the absent machine, so keep no released copy.
    wanted.delete(absentHolder.machine);
    plan.withdrawalReasons.set(copyKey(unit.name, absentHolder.machine), 'its machine is gone');
  } else if (absentHolder !== null && wanted.has(absentHolder.machine)) {
    const reason = 'machine is gone';
    wanted.set(absentHolder.machine, { ...absentHolder, role: 'released', reason });
  }
  const reason = plan.relocations.get(unit.name)?.reason ?? moveReason ?? why;
  wanted.set(host.id, { machine: host.id, role: 'holder', reason });
  plan.relocations.delete(unit.name);
}

function unplacedOf(
  { model }: PlanState,
  unit: UnitSpec,
  machines: UnplacedUnit['machines'],
): UnplacedUnit {
  const pin = stickyPinOf(model.snapshot, unit);
  if (pin === null) {
    const reason =
      model.schedulable.length === 0 ? 'there is no machine' : 'no machine can take it';
    return { unit: unit.name, reason, machines };
  }
  const where = describeDataLocation(model.snapshot, unit.name, pin);
  return {
    unit: unit.name,
    reason: model.hosts.has(pin) ? `${where}, which cannot take it now` : where,
    machines: machines.filter(({ machine }) => machine === pin),
  };
}

/**
 * Returns why the unit leaves an absent machine. If an operator has forgotten that machine, the
 * assignment is removed at once. Otherwise it stays until the unit has a new machine.
 */
function abandonMachine(
  plan: PlanState,
  wanted: DesiredPlacements,
  { unit, machine }: Assignment,
): string {
  if (!isMachineForgotten(plan, machine)) return `machine ${machine} is gone`;
  wanted.delete(machine);
  plan.withdrawalReasons.set(copyKey(unit, machine), 'its machine was removed');
  return `machine ${machine} was removed`;
}

/** Frees what is reserved for the unit, before its machine is chosen again. */
function releaseReservations(plan: PlanState, name: string): void {
  for (const reservations of [plan.reservations, plan.groupReservations]) {
    const host = reservations.get(name);
    if (host === undefined) continue;
    removeUnit(host, name);
    reservations.delete(name);
  }
}

/** Reserves a host for a unit that was chosen together with others, until it is placed itself. */
function reserve(plan: PlanState, unit: UnitSpec, host: Host): void {
  if (host.placed.has(unit.name) || plan.decided.has(unit.name)) return;
  addUnit(host, unit);
  plan.groupReservations.set(unit.name, host);
}

/** Reconstructs why the unit left its machine, in case an earlier leader decided that. */
function recordWithdrawalReason(
  plan: PlanState,
  unit: UnitSpec,
  endingOn: readonly string[],
): void {
  if (plan.relocations.has(unit.name)) return;
  const leaving = assignmentsOf(plan, unit.name).find(({ isLeaving }) => isLeaving === true);
  if (leaving !== undefined) plan.relocations.set(unit.name, { reason: leaving.reason, to: null });
  for (const machine of endingOn) {
    const host = plan.model.hosts.get(machine);
    const replaced = host && findReplacerOnHost(unit, host, plan.model.replacements);
    const reason = replaced && `replaced by ${replaced.by}`;
    if (reason) plan.relocations.set(unit.name, { reason, to: null });
  }
}

function recordFailureReason(plan: PlanState, unit: UnitSpec): void {
  const failedOn = failuresToStore(plan, unit.name)?.machines.at(-1);
  if (failedOn === undefined || plan.relocations.has(unit.name)) return;
  plan.relocations.set(unit.name, { reason: `it failed on ${failedOn}`, to: null });
}

function isBound({ requirements }: UnitSpec, stored: Assignment): boolean {
  return requirements.onPartition === 'stop' || stored.onPartition === 'stop';
}

function mayReplaceHolder(plan: PlanState, unit: UnitSpec, holder: Assignment): boolean {
  const { machine } = holder;
  if (stickyPinOf(plan.model.snapshot, unit) === machine && !isMachineForgotten(plan, machine)) {
    plan.unplaced.push(unplacedOf(plan, unit, []));
    return false;
  }
  if (!plan.options.absentSince.has(machine)) return false;
  if (isBound(unit, holder) && !isMachineCertainlyGone(plan, machine)) {
    const reason = `its machine ${machine} is down and has to be for longer before OnPartition=stop allows another`;
    plan.unplaced.push({ unit: unit.name, reason, namesAbsence: true, machines: [] });
    return false;
  }
  if (unit.requirements.machineId === null || isMachineForgotten(plan, machine)) return true;
  const reason = `its machine ${machine} is down and MachineID allows no other`;
  plan.unplaced.push({ unit: unit.name, reason, namesAbsence: true, machines: [] });
  return false;
}

/**
 * Keeps the host for the unit, but writes no assignment until all replaced units have ended there.
 * Until then, every plan decides the same from the stored records.
 */
function waitForPreemption(
  plan: PlanState,
  { unit, host }: UnitOnHost,
  availability: Exclude<PreemptionOutlook, { type: 'free' }>,
  absent: string | null,
): void {
  if (availability.type === 'occupied') preempt(plan, { unit, host }, availability.moves, absent);
  // Units that depend on this one through `MachineOf=` have to wait as well.
  markUnitIncoming(host, unit.name);
  const knownReason = plan.relocations.get(unit.name)?.reason ?? null;
  plan.relocations.set(unit.name, { reason: knownReason, to: host.id });
  const names =
    availability.type === 'pending'
      ? availability.units
      : availability.moves.map((move) => move.unit.name);
  const reason = `it waits for ${names.join(', ')} to end on ${host.id}`;
  plan.unplaced.push({ unit: unit.name, reason, machines: [] });
}

/**
 * Evicts the units that `unit` replaces from the host, and reserves their new machines.
 * @param absent - the absent machine from which `unit` fails over, or null
 */
export function preempt(
  plan: PlanState,
  { unit, host }: UnitOnHost,
  moves: readonly EvictionMove[],
  absent: string | null,
): void {
  for (const move of moves) {
    const { name } = move.unit;
    if (absent !== null) plan.displacedBy.set(name, absent);
    const isReplaced = plan.model.replacements.patternFor(unit, name) !== null;
    const reason = `${isReplaced ? '' : 'follows a unit '}replaced by ${unit.name}`;
    relocate(plan, move, host, reason);
  }
}

/** Evicts a unit and reserves another machine for it. */
export function relocate(plan: PlanState, move: EvictionMove, from: Host, reason: string): void {
  evict(plan, { unit: move.unit, host: from }, reason);
  reserveHost(plan, move.unit, move.to);
}

/** Reserves room on the host, unless the unit is there already because it was global until now. */
function reserveHost(plan: PlanState, unit: UnitSpec, host: Host): void {
  if (host.placed.has(unit.name)) return;
  addUnit(host, unit);
  markUnitIncoming(host, unit.name);
  plan.reservations.set(unit.name, host);
}

/**
 * Reserves the pinned machine of a renamed unit, so that no other unit takes the old unit's room.
 */
function reserveInheritedPin(plan: PlanState, unit: UnitSpec): void {
  const { snapshot, hosts } = plan.model;
  if (previousDataOwners(snapshot, unit.name).length === 0) return;
  const host = hosts.get(stickyPinOf(snapshot, unit) ?? '');
  if (host !== undefined) reserveHost(plan, unit, host);
}
