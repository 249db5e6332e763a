import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import type { Assignment } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import { previousDataOwners } from '@muster/core/projects/renamed-units';
import { earliestDeadline } from '../placement/up-timer.ts';
import { evaluateRollingUpdates, planChangeRecordWrites } from '../rolling-updates/plan-updates.ts';
import { addPlacementChange } from '../placement/assignment-writes.ts';
import { assignmentsOf, isMachineForgotten, PlanState } from '../placement/plan-state.ts';
import type { DesiredPlacements } from '../placement/plan-state.ts';
import type { Plan, PlanOptions } from '../placement/plan.ts';
import { addUnit, startTermination } from '../hosts/host.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import { evictFailedUnits, evictUnfitUnits, preemptInPlace } from '../placement/evict.ts';
import {
  hasReachedDesiredState,
  holderOf,
  isLoadedOrLaunched,
  isWanted,
} from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { collectRefusals } from '../placement/choose-host.ts';
import { placeUnit } from '../placement/place.ts';
import { placementOrder } from '../placement/placement-order.ts';
import { rejectionReason } from '../constraints/filter.ts';
import { hostLacksResources } from '../constraints/resources.ts';
import { keepReleasedCopy, resolveReleasedCopies } from '../placement/released.ts';
import { applyTurns, decideTurns } from '../turns/turns.ts';
import type { CredentialRestartCache } from '../turns/credential-user-cache.ts';
import { decideCheckRestarts } from '../turns/check-restarts.ts';
import { continueMoves } from '../moves/move-progress.ts';
import { prepareRenamedUnit } from '../moves/successors.ts';
import { copiesPausedForReboots } from '../reboots/pause-jobs.ts';
import { copyKey, parseCopyKey } from '../hosts/copy-key.ts';

/**
 * Decides where every unit of the cluster belongs. The same model gives the same plan, and its
 * hosts are mutated to match the plan. A unit stays where it is unless the plan can name a reason.
 * Units with unreadable records are left as they are.
 */
export function planPlacements(
  model: Model,
  options: PlanOptions,
  steady: CredentialRestartCache | null = null,
): Plan {
  const plan = new PlanState(model, options);
  // A relocation of the previous plan lasts while its unit is between two machines.
  for (const [name, relocation] of options.relocations ?? [])
    if (isLoadedOrLaunched(model, name) && !isAssigned(model, name))
      plan.relocations.set(name, relocation);
  for (const copy of copiesPausedForReboots(model)) plan.paused.add(copy);
  withdrawDestroyed(plan);
  const reviews = evaluateRollingUpdates(plan);
  const moves = continueMoves(plan);
  const toMove = decideTurns(plan, steady);
  decideCheckRestarts(plan);
  const toDecide = placementOrder(model, unitsToDecide(plan), (unit) => isMoving(model, unit));
  evictUnfitUnits(plan, toDecide);
  evictFailedUnits(plan, toDecide);
  for (const unit of toDecide) preemptInPlace(plan, unit);
  applyTurns(plan);
  const { maxChanges = Infinity } = options;
  for (const unit of toDecide)
    if (plan.changes.length < maxChanges || !mayWait(plan, unit.name)) decideUnit(plan, unit);
  plan.unplaced.sort((a, b) => (a.unit < b.unit ? -1 : 1));
  const { changes, unplaced, relocations, failing } = plan;
  const wakeAt = earliestDeadline(plan.upTimer.deadlines);
  const { cycles } = model.replacements;
  return {
    ...planChangeRecordWrites(plan, reviews),
    changes,
    unplaced,
    relocations,
    cycles,
    wakeAt,
    observedConditions: failing.observedConditions,
    exhausted: failing.exhausted,
    ...moves,
    disrupted: plan.disrupted,
    toMove,
    arrivals: plan.upTimer.arrivals,
  };
}

/** Whether the unit needs a machine because it has left or lost its old one, or was renamed. */
function isMoving({ snapshot, absent }: Model, { name, desiredState }: Unit): boolean {
  if (previousDataOwners(snapshot, name).length > 0) return true;
  if (desiredState === 'inactive') return false;
  const holder = holderOf(snapshot, name);
  return holder === undefined ? snapshot.states.has(name) : absent.has(holder.machine);
}

/** Whether a present machine has an assignment of the unit, other than for a released copy. */
function isAssigned({ snapshot, hosts }: Model, name: string): boolean {
  const assignments = [...(snapshot.assignments.get(name)?.values() ?? [])];
  return assignments.some((a) => a.role === 'holder' && hosts.has(a.machine));
}

/**
 * Returns the units that are not settled or have an action due, and those that depend on them
 * through `MachineOf=`, because a unit that moves may take them along.
 */
function unitsToDecide(plan: PlanState): Unit[] {
  const { model, failing, turns, credentialTurns, checkRestarts, paused } = plan;
  const { unsettled, affinity, snapshot } = model;
  const moves = [...(snapshot.rebalance?.moves ?? []), ...(snapshot.moves?.moves ?? [])];
  const copies = [...turns, ...credentialTurns, ...checkRestarts.keys(), ...paused];
  const names = new Set([
    ...unsettled,
    ...failing.moves.keys(),
    ...failing.recovered,
    ...moves.flatMap((move) => move.units),
    ...copies.map((copy) => parseCopyKey(copy).unit),
  ]);
  // The loop also visits names that are added to the set meanwhile.
  for (const name of names) {
    for (const follower of affinity.followers.get(name) ?? []) names.add(follower);
  }
  return [...names].flatMap((name) => snapshot.units.get(name) ?? []);
}

function withdrawDestroyed(plan: PlanState): void {
  const { orphans, unreadableUnits } = plan.model;
  for (const name of [...orphans].sort()) {
    if (!unreadableUnits.has(name)) addPlacementChange(plan, name, new Map());
  }
}

function decideUnit(plan: PlanState, unit: Unit): void {
  plan.decided.add(unit.name);
  prepareRenamedUnit(plan, unit.name);
  const spec = plan.renewing.get(unit.name) ?? plan.model.specs.get(unit.name);
  if (spec === undefined || plan.model.unreadableUnits.has(unit.name)) {
    const reason = plan.model.unreadableUnits.get(unit.name) ?? 'its record does not parse';
    plan.unplaced.push({ unit: unit.name, reason, machines: [] });
    return;
  }
  if (!isWanted(unit)) {
    addPlacementChange(plan, unit.name, new Map());
  } else if (spec.requirements.isGlobal) {
    decideGlobal(plan, spec);
  } else {
    decideSingle(plan, spec);
  }
}

function decideGlobal(plan: PlanState, unit: UnitSpec): void {
  const { model } = plan;
  const wanted: DesiredPlacements = new Map();
  for (const assignment of assignmentsOf(plan, unit.name)) {
    const { machine, isLeaving } = assignment;
    if (isLeaving === true) continue;
    const host = model.hosts.get(machine);
    if (host === undefined && isMachineForgotten(plan, machine)) {
      plan.withdrawalReasons.set(copyKey(unit.name, machine), 'its machine was removed');
      continue;
    }
    // An absent machine keeps its assignment: a short outage must not stop a global unit.
    if (host === undefined || host.placed.has(unit.name)) {
      wanted.set(machine, { ...assignment, role: 'holder' });
    }
  }
  const refuse = (host: Host): PlacementRefusal | null => rejectionReason(plan.model, unit, host);
  for (const host of model.schedulable) {
    if (wanted.has(host.id)) continue;
    // Use the quick check first. The reason is needed only if no machine takes the unit.
    if (unit.replaces.length === 0 && hostLacksResources(unit, host)) continue;
    if (refuse(host) !== null) continue;
    addUnit(host, unit);
    wanted.set(host.id, { machine: host.id, role: 'holder', reason: 'global unit' });
  }
  if (wanted.size === 0) {
    const machines = collectRefusals(plan, unit.name, refuse);
    plan.unplaced.push({ unit: unit.name, reason: 'no machine matches', machines });
  }
  addPlacementChange(plan, unit.name, wanted);
}

function decideSingle(plan: PlanState, unit: UnitSpec): void {
  const { model } = plan;
  const movePlacements = plan.movePlacements.get(unit.name);
  if (movePlacements !== undefined) return addPlacementChange(plan, unit.name, movePlacements);
  const wanted: DesiredPlacements = new Map();
  let absentHolder: Assignment | null = null;
  for (const assignment of assignmentsOf(plan, unit.name)) {
    if (assignment.isLeaving === true || assignment.role === 'successor') continue;
    const host = model.hosts.get(assignment.machine);
    if (assignment.role === 'released') keepReleasedCopy(plan, wanted, assignment);
    else if (host?.placed.has(unit.name) === true) wanted.set(assignment.machine, assignment);
    else if (host === undefined) {
      absentHolder = assignment;
      wanted.set(assignment.machine, assignment);
    }
  }
  const holder = keepOneHolder(plan, unit.name, wanted);
  if (holder === undefined || (absentHolder !== null && holder.machine === absentHolder.machine)) {
    placeUnit(plan, { unit, wanted, absentHolder });
  } else {
    resolveReleasedCopies(plan, { unit, wanted, holder: holder.machine });
  }
  const move = plan.successors.get(unit.name);
  if (move !== undefined && !wanted.has(move.to)) {
    wanted.set(move.to, { machine: move.to, role: 'successor', reason: move.reason });
  }
  addPlacementChange(plan, unit.name, wanted);
}

/**
 * Keeps one holder and removes the others, which a unit has if it was global until now. A machine
 * where the unit is up is preferred, then one that is present.
 */
function keepOneHolder(
  plan: PlanState,
  name: string,
  wanted: DesiredPlacements,
): { machine: string } | undefined {
  const holders = [...wanted.values()].filter((place) => place.role === 'holder');
  const { hosts, specs } = plan.model;
  const kept =
    holders.find((place) => hasReachedDesiredState(plan.model, name, place.machine)) ??
    holders.find((place) => hosts.has(place.machine)) ??
    holders[0];
  for (const other of holders) {
    if (other === kept) continue;
    wanted.delete(other.machine);
    const host = hosts.get(other.machine);
    if (host !== undefined) startTermination(host, name, specs.get(name) ?? null);
  }
  return kept;
}

/**
 * Whether placing the unit may be left to a later plan, as if it had been launched later. That is
 * so if it has never been on a machine, and no other unit's placement depends on it.
 */
function mayWait({ model, options, relocations, activeMoves }: PlanState, name: string): boolean {
  const { snapshot, specs, affinity, unreadableUnits } = model;
  const { placements, assignments, states, addresses, pins } = snapshot;
  const traces = [placements, assignments, states, addresses, pins, relocations, activeMoves];
  const spec = specs.get(name);
  return (
    !traces.some((records) => records.has(name)) &&
    options.checkAllFor?.has(name) !== true &&
    !unreadableUnits.has(name) &&
    spec?.replaces.length === 0 &&
    // A rollout would soon skip an unplaced global unit, and destroy the old units.
    !spec.requirements.isGlobal &&
    affinity.of(name).length === 0 &&
    !affinity.followers.has(name)
  );
}
