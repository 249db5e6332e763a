import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import {
  describePortConflict,
  findPortConflict,
  lacksResources,
  resourceShortage,
} from '../hosts/host-resources.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import type { Constraint } from './constraint.ts';
import { portEvictionReason } from './ports.ts';

const noUnits: ReadonlySet<string> = new Set();

/**
 * Describes the resource or port that the machine lacks for the unit. Null if none is missing.
 * @param without - units that will have left before the unit arrives
 */
export function describeMissingResource(
  unit: UnitSpec,
  host: Host,
  without: ReadonlySet<string> = noUnits,
): PlacementRefusal | null {
  if (unit.requirements.resources === null) return null;
  const missing = resourceShortage(host.hostResources, unit, without);
  if (missing !== null) return missing;
  const taken = findPortConflict(host.hostResources, unit, { without });
  if (taken === null) return null;
  const reason = describePortConflict(taken.claim, taken.by, !host.placed.has(taken.by));
  return { reason, blockedBy: taken.by };
}

/** A quick check for a lack of resources. After false, `describeMissingResource` has to decide. */
export function hostLacksResources(
  { name, requirements }: UnitSpec,
  { hostResources }: Host,
): boolean {
  if (requirements.resources === null || hostResources.allocations.has(name)) return false;
  return lacksResources(hostResources, requirements.resources);
}

/**
 * Checks memory, CPU, tasks, disk and ports. A unit with `Replaces=` is not rejected here, because
 * preemption checks the resources without the units that it evicts.
 */
export const resourcesConstraint: Constraint = {
  reject: (unit, host) => (unit.replaces.length === 0 ? describeMissingResource(unit, host) : null),
  evict: portEvictionReason,
};
