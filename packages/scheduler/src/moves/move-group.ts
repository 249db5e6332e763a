import type { MoveOrder, PlannedMove, RequestedMove } from '@muster/core/model/move';
import { processActivityOf, isActive } from '@muster/core/status/activity';
import { isServing } from '@muster/core/status/condition';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import {
  hasFailedOn,
  holderOf,
  isLaunched,
  reportedState,
  upToDateState,
} from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import type { DisruptionBudget } from './disruption-budget.ts';
import { triggeredJobs } from './triggered-jobs.ts';

/** Units on one machine that have to move together because of `MachineOf=`, sorted by name. */
export type MoveGroup = readonly [UnitSpec, ...UnitSpec[]];

/**
 * Splits the host's units into groups. Those that can move without downtime come first.
 * @param groupOf - returns the group of a unit, or null to leave the unit out
 */
export function moveGroupsOn(
  host: Host,
  groupOf: (unit: UnitSpec) => MoveGroup | null,
): MoveGroup[] {
  const seen = new Set<string>();
  const groups: MoveGroup[] = [];
  for (const name of [...host.placed.keys()].sort()) {
    const unit = host.placed.get(name);
    const group = unit === undefined || seen.has(name) ? null : groupOf(unit);
    if (group === null) continue;
    for (const member of group) seen.add(member.name);
    groups.push(group);
  }
  const interrupts = (group: MoveGroup): number => (moveOrderFor(group) === 'stop-first' ? 1 : 0);
  return groups.sort((a, b) => interrupts(a) - interrupts(b));
}

/**
 * Returns the unit with all units on this host that `MachineOf=` ties to it, directly or not. Null
 * if a rebalance may not move one of them now.
 */
export function rebalanceGroupOf(model: Model, unit: UnitSpec, host: Host): MoveGroup | null {
  const { affinity } = model;
  const names = new Set([unit.name]);
  // The loop also visits names that are added to the set meanwhile.
  for (const name of names) {
    if (!mayBeMoved(model, name)) return null;
    for (const other of [...affinity.of(name), ...(affinity.followers.get(name) ?? [])]) {
      if (host.placed.has(other)) names.add(other);
    }
  }
  if (triggeredJobs(model, names, host.id).refusal !== null) return null;
  const units = [...names].sort().flatMap((name) => host.placed.get(name) ?? []);
  const [first, ...others] = units;
  return first === undefined ? null : [first, ...others];
}

/**
 * Whether `MaxUnavailable=` lets a rebalance move the group now. It limits only `stop-first` moves.
 * @param budget - should be shared between groups, because it counts each template only once
 */
export function mayRebalanceNow(
  model: Pick<Model, 'snapshot'>,
  group: MoveGroup,
  budget: Pick<DisruptionBudget, 'refusal'>,
): boolean {
  if (moveOrderFor(group) === 'successor-first') return true;
  return group.every((unit) => !isLaunched(model, unit.name) || budget.refusal(unit) === null);
}

/**
 * Whether a rebalance may move the unit. Finished units are excluded, because they would run again,
 * and so are units that are already between two machines.
 */
function mayBeMoved(model: Model, name: string): boolean {
  const { specs, unsettled, failing, snapshot } = model;
  const unit = specs.get(name);
  if (unit === undefined || unsettled.has(name) || failing.has(name)) return false;
  const { isGlobal, isSticky, machineId } = unit.requirements;
  if (isGlobal || isSticky || machineId !== null || hasDataToKeep(model, unit)) return false;
  const machine = holderOf(snapshot, name)?.machine;
  const reporting = [...(snapshot.states.get(name)?.keys() ?? [])];
  if (machine === undefined || reporting.some((each) => each !== machine)) return false;
  const state = upToDateState(model, name, machine);
  if (state === null || hasFailedOn(model, name, machine)) return false;
  const activity = processActivityOf(state);
  if (!isLaunched(model, name)) return activity === 'stopped';
  return activity === 'running' && isServing(state);
}

/** Whether a move would part the unit from data, which no better placement is worth. */
export function hasDataToKeep({ snapshot }: Model, { name, hash }: UnitSpec): boolean {
  return unitFactsIn(snapshot, name, hash).dataToKeep.length > 0;
}

/**
 * Chooses whether the new copy starts before the old one stops. Only services without
 * `OnPartition=stop` and a pin may run twice for a moment.
 */
export function moveOrderFor(group: MoveGroup): MoveOrder {
  const mayOverlap = group.every(({ name, requirements }) => {
    const { onPartition, isSticky } = requirements;
    return parseUnitName(name).type === 'service' && onPartition === 'keep' && !isSticky;
  });
  return mayOverlap ? 'successor-first' : 'stop-first';
}

/** Returns the fields of a new move that record its units' revisions, and which units are down. */
export function initialMoveFields(
  model: Model,
  { units, from }: Pick<PlannedMove, 'units' | 'from'>,
): Pick<RequestedMove, 'revisions' | 'down'> {
  const copyOf = (unit: string) => model.snapshot.assignments.get(unit)?.get(from);
  const revisions = units.map((unit) => copyOf(unit)?.modRevision ?? 0);
  // A unit that an earlier attempt took down does not count as down: it still has to come up.
  const down = units.filter(
    (unit) => !isActive(reportedState(model, unit, from)) && copyOf(unit)?.wasUp !== true,
  );
  return down.length === 0 ? { revisions } : { revisions, down };
}
