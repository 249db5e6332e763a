import type { Refusal } from '@muster/core';
import type { Model } from '../model/model.ts';
import { firstByName, terminatingMatches } from '../constraints/conflicts.ts';
import { blockedBy } from '../constraints/constraint.ts';
import { machineMismatch } from '../constraints/machine.ts';
import { addUnit, removeUnit } from '../hosts/host.ts';
import { isFull, missingResources } from '../constraints/resources.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import { rejectionReason } from '../constraints/filter.ts';

/** Why a machine cannot take all units of the group without others leaving; null: it can. */
export function groupRejectionReason(
  context: { readonly model: Model },
  group: readonly UnitSpec[],
  host: Host,
): Refusal | null {
  const placed = placeGroup(context, group, host);
  if ('reason' in placed) return placed;
  for (const name of placed) removeUnit(host, name);
  return null;
}

/**
 * Returns the units that the machine can take without others leaving. Each group is taken
 * completely or not at all. If the first group does not fit, no other is taken. The host is not
 * changed.
 */
export function fittingUnits(
  context: { readonly model: Model },
  groups: readonly (readonly UnitSpec[])[],
  host: Host,
): UnitSpec[] {
  const fitting: UnitSpec[] = [];
  const placed: string[] = [];
  for (const group of groups) {
    // A quick check first: of many similar units most do not fit, and the reason is not needed.
    if (group.some((unit) => isFull(unit, host))) {
      if (fitting.length === 0) break;
      continue;
    }
    const names = placeGroup(context, group, host);
    if (!('reason' in names)) {
      fitting.push(...group);
      placed.push(...names);
    } else if (fitting.length === 0) break;
  }
  for (const name of placed) removeUnit(host, name);
  return fitting;
}

/**
 * Whether the machine can take all groups together without others leaving. The host is not changed.
 */
export function canTakeAll(
  context: { readonly model: Model },
  groups: readonly (readonly UnitSpec[])[],
  host: Host,
): boolean {
  const units = groups.flat();
  if (units.some((unit) => machineMismatch(unit, host) !== null || isFull(unit, host)))
    return false;
  const placed: string[] = [];
  const fits = groups.every((group) => {
    const names = placeGroup(context, group, host);
    if ('reason' in names) return false;
    placed.push(...names);
    return true;
  });
  for (const name of placed) removeUnit(host, name);
  return fits;
}

/**
 * Places a group on the host.
 * @returns the names of the units that were placed. After a refusal none was placed.
 */
function placeGroup(
  context: { readonly model: Model },
  group: readonly UnitSpec[],
  host: Host,
): readonly string[] | Refusal {
  const together = new Set(group.map(({ name }) => name));
  const placed: string[] = [];
  for (const unit of group) {
    const refusal =
      rejectionReason(context, unit, host, together) ?? preemptionObstacle(context, unit, host);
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
  return placed;
}

/** Why a machine cannot take a unit with `Replaces=` if no unit leaves for it; null: it can. */
function preemptionObstacle(
  context: { readonly model: Model },
  unit: UnitSpec,
  host: Host,
): Refusal | null {
  if (unit.replaces.length === 0) return null;
  const replaced = firstByName(
    [...host.placed.keys(), ...unit.replaces.flatMap((glob) => terminatingMatches(host, glob))],
    (name) => context.model.replacements.patternFor(unit, name) !== null,
  );
  if (replaced !== undefined) return blockedBy(replaced, 'is there and would have to leave');
  return missingResources(unit, host);
}
