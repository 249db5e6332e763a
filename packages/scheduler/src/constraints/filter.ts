import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import type { Host } from '../hosts/host.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { autoPortConstraint } from './ports.ts';
import { conflictsConstraint } from './conflicts.ts';
import { cordonConstraint } from './cordon.ts';
import type { Constraint, ConstraintContext } from './constraint.ts';
import { projectLimitsConstraint } from './limits.ts';
import { machinePropertiesConstraint } from './machine.ts';
import { machineOfConstraint } from './machine-of.ts';
import { replacesConstraint } from './replaces.ts';
import { resourcesConstraint } from './resources.ts';
import { stickyConstraint } from './sticky.ts';

/**
 * The order matters, because users see the reason of the first constraint that rejects or evicts.
 * `HostIndex` caches the reasons of `machine` and `resources`, so other constraints have to come
 * later, unless their units bypass the cache, as those of the first two do.
 */
const constraints: readonly Constraint[] = [
  stickyConstraint,
  machineOfConstraint,
  machinePropertiesConstraint,
  resourcesConstraint,
  projectLimitsConstraint,
  cordonConstraint,
  conflictsConstraint,
  replacesConstraint,
  autoPortConstraint,
];

const none: ReadonlySet<string> = new Set();

/**
 * Returns why a machine cannot take the unit now, or null if it can. Ignores preemption.
 * @param together - names of units that are placed on the machine in the same step
 */
export function rejectionReason(
  model: ConstraintContext,
  unit: UnitSpec,
  host: Host,
  together: ReadonlySet<string> = none,
): PlacementRefusal | null {
  for (const { reject } of constraints) {
    const refusal = reject(unit, host, model, together);
    if (refusal !== null) return refusal;
  }
  return null;
}

/** Returns why a unit has to leave its machine, or null if it may stay. */
export function evictionReason(
  context: ConstraintContext,
  unit: UnitSpec,
  host: Host,
): string | null {
  for (const { evict } of constraints) {
    const reason = evict?.(unit, host, context) ?? null;
    if (reason !== null) return reason;
  }
  return null;
}
