import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import type { Model } from '../model/model.ts';
import { firstByName, terminatingUnitsMatching } from '../constraints/conflicts.ts';
import { refusalBlaming } from '../constraints/constraint.ts';
import { machineMismatch } from '../constraints/machine.ts';
import { addUnit, removeUnit } from '../hosts/host.ts';
import { hostLacksResources, describeMissingResource } from '../constraints/resources.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import { rejectionReason } from '../constraints/filter.ts';

/** Returns why a machine cannot take the whole group without evictions, or null if it can. */
export function groupRejectionReason(
  model: Model,
  group: readonly UnitSpec[],
  host: Host,
): PlacementRefusal | null {
  return model.index.tentatively(() => placeGroup(model, group, host));
}

/** Like `groupRejectionReason`, but checks a single unit as `rejectionReason` does. */
export function unitOrGroupRejection(
  model: Model,
  group: readonly [UnitSpec, ...UnitSpec[]],
  host: Host,
): PlacementRefusal | null {
  if (group.length === 1) return rejectionReason(model, group[0], host);
  return groupRejectionReason(model, group, host);
}

/**
 * Returns the units that the machine can take without others leaving. Each group is taken
 * completely or not at all. If the first group does not fit, no other is taken. The host is not
 * changed.
 */
export function fittingUnits(
  model: Model,
  groups: readonly (readonly UnitSpec[])[],
  host: Host,
): UnitSpec[] {
  const fitting: UnitSpec[] = [];
  model.index.tentatively(() => {
    for (const group of groups) {
      // Use the quick check first, because most units do not fit and no reason is needed.
      const isFull = group.some((unit) => hostLacksResources(unit, host));
      if (!isFull && placeGroup(model, group, host) === null) fitting.push(...group);
      else if (fitting.length === 0) break;
    }
  });
  return fitting;
}

/** Whether the machine can take all groups without evictions. The host is not changed. */
export function canTakeAllGroups(
  model: Model,
  groups: readonly (readonly UnitSpec[])[],
  host: Host,
): boolean {
  const units = groups.flat();
  if (units.some((unit) => machineMismatch(unit, host) !== null || hostLacksResources(unit, host)))
    return false;
  return model.index.tentatively(() =>
    groups.every((group) => placeGroup(model, group, host) === null),
  );
}

/** Places a whole group on the host and returns null, or places nothing and refuses. */
function placeGroup(model: Model, group: readonly UnitSpec[], host: Host): PlacementRefusal | null {
  const together = new Set(group.map(({ name }) => name));
  const placed: string[] = [];
  for (const unit of group) {
    const refusal =
      rejectionReason(model, unit, host, together) ?? preemptionBlocker(model, unit, host);
    if (refusal !== null) {
      for (const name of placed) removeUnit(host, name);
      if (unit === group[0]) return refusal;
      return { ...refusal, reason: `${unit.name} has to come along: ${refusal.reason}` };
    }
    // A unit that was global until now may already be here.
    if (host.placed.has(unit.name)) continue;
    addUnit(host, unit);
    placed.push(unit.name);
  }
  return null;
}

/** Returns why a unit with `Replaces=` cannot be placed here without evictions, or else null. */
function preemptionBlocker(model: Model, unit: UnitSpec, host: Host): PlacementRefusal | null {
  if (unit.replaces.length === 0) return null;
  const terminating = unit.replaces.flatMap((glob) => terminatingUnitsMatching(host, glob));
  const replaced = firstByName(
    [...host.placed.keys(), ...terminating],
    (name) => model.replacements.patternFor(unit, name) !== null,
  );
  if (replaced !== undefined) return refusalBlaming(replaced, 'is there and would have to leave');
  return describeMissingResource(unit, host);
}

/**
 * Returns the candidate hosts for a group of units, by load. The caller has to check each host, and
 * has to undo every placement that it tries while it iterates.
 */
export function candidateHostsFor(model: Model, group: readonly UnitSpec[]): Iterable<Host> {
  const [unit] = group;
  if (unit === undefined) return [];
  const together = new Set(group.map(({ name }) => name));
  const follows = model.affinity.peersOf(unit).filter((peer) => !together.has(peer));
  return model.index.mayTake(unit, { follows, usedHosts: hostsWithCopyOf(model, unit.name) });
}

/** Hosts on which the unit belongs, or that have an assignment or a state of it. */
export function hostsWithCopyOf({ hosts, index, snapshot }: Model, name: string): Set<Host> {
  const found = new Set(index.hostsOf(name));
  for (const records of [snapshot.assignments, snapshot.states]) {
    for (const machine of records.get(name)?.keys() ?? []) {
      const host = hosts.get(machine);
      if (host !== undefined) found.add(host);
    }
  }
  return found;
}
