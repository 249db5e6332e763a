import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { PlanState } from './plan-state.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { isWanted } from '../hosts/unit-status.ts';

/**
 * Returns the unplaced units in the same `MachineOf=` cycle. Each would wait for the others
 * forever, so all are placed together or not at all.
 */
export function unplacedMachineOfCycle(plan: PlanState, unit: UnitSpec): UnitSpec[] {
  const cycle = plan.model.affinity.cycles().get(unit.name) ?? [];
  return cycle.flatMap((name) => (name === unit.name ? [] : (unplacedSpec(plan, name) ?? [])));
}

/**
 * Returns the unplaced units that depend on `leaders` through `MachineOf=`, nearest first. Each
 * group is one such unit with the peers that it needs, and is placed as a whole or not at all.
 * Machines that also fit these groups are preferred, but `leaders` are placed in any case.
 */
export function unplacedFollowerGroups(
  plan: PlanState,
  leaders: readonly UnitSpec[],
): UnitSpec[][] {
  const { followers } = plan.model.affinity;
  const groups: UnitSpec[][] = [];
  const included = new Set(leaders.map(({ name }) => name));
  // The loop also visits names that are added to the set meanwhile.
  for (const name of included) {
    for (const follower of [...(followers.get(name) ?? [])].sort()) {
      if (included.has(follower)) continue;
      const group = withNeeds(plan, follower, included);
      if (group === null) continue;
      groups.push(group);
      for (const member of group) included.add(member.name);
    }
  }
  return groups;
}

/** Returns the unit with all unplaced peers that it needs. Null if one cannot be placed now. */
function withNeeds(
  plan: PlanState,
  name: string,
  included: ReadonlySet<string>,
): UnitSpec[] | null {
  const needed = new Set([name]);
  const found: UnitSpec[] = [];
  for (const next of needed) {
    const unit = plan.decided.has(next) ? null : unplacedSpec(plan, next);
    if (unit === null) return null;
    found.push(unit);
    for (const peer of plan.model.affinity.of(next)) {
      if (!included.has(peer) && !isPlaced(plan, peer)) needed.add(peer);
    }
  }
  return found;
}

/** Returns null if the unit is already placed, should not be placed, or cannot be read. */
function unplacedSpec(plan: PlanState, name: string): UnitSpec | null {
  const { specs, snapshot, unreadableUnits } = plan.model;
  const spec = specs.get(name);
  const unit = snapshot.units.get(name);
  if (spec === undefined || unit === undefined || unreadableUnits.has(name)) return null;
  if (!isWanted(unit)) return null;
  return isPlaced(plan, name) ? null : spec;
}

/** A unit on an absent machine counts as placed until the machine counts as failed. */
function isPlaced({ model, options }: PlanState, name: string): boolean {
  const { hosts, snapshot, index } = model;
  if (index.hostsOf(name).size > 0) return true;
  return holderAssignmentsOf(snapshot, name).some(
    ({ machine }) => !hosts.has(machine) && !options.absentSince.has(machine),
  );
}
