import { autoPortRange } from '@muster/core/model/route';
import type { PortClaim } from '@muster/core/options/ports';
import { isDown } from '@muster/core/status/activity';
import { isOlder } from '../hosts/unit-spec.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import type { Constraint, ConstraintContext } from './constraint.ts';
import { readResourceConsumer } from '../hosts/previous-content.ts';
import { reportedState } from '../hosts/unit-status.ts';
import { describePortConflict, findPortConflict, hasPort } from '../hosts/host-resources.ts';

/**
 * Returns an eviction reason if another unit on the host uses the same port. The unit that is up
 * with the port stays. If both are up, or both are down, the older one stays. A port that the other
 * unit uses only until its next restart causes no eviction.
 */
export function portEvictionReason(
  unit: UnitSpec,
  host: Host,
  model: ConstraintContext,
): string | null {
  const taken = findPortConflict(host.hostResources, unit, {
    counts: (name, claim) => {
      const other = host.placed.get(name);
      if (other === undefined || !hasPort(other.requirements.resources, claim)) return false;
      const theirs = isUpWithPort(model, host, { name, claim });
      const ours = isUpWithPort(model, host, { name: unit.name, claim });
      if (theirs === ours) return theirs !== null && isOlder(other, unit);
      return theirs === true;
    },
  });
  return taken && describePortConflict(taken.claim, taken.by, false);
}

/** Whether a unit is up on the host with a file version that uses the port. Null if unknown. */
export function isUpWithPort(
  model: ConstraintContext,
  host: Host,
  { name, claim }: { readonly name: string; readonly claim: PortClaim },
): boolean | null {
  const state = reportedState(model, name, host.id);
  if (state === null) return null;
  if (isDown(state)) return false;
  const ran = readResourceConsumer(name, model.snapshot.files.get(state.hash));
  return ran === null ? null : hasPort(ran.requirements.resources, claim);
}

/**
 * Rejects a machine on which `Ports=auto` gave a running copy one of this unit's fixed ports.
 * Global units and units that are already there are exempt: the agent delays them and says why.
 */
export const autoPortConstraint: Constraint = {
  reject: ({ name, confinedIn, requirements: { resources, isGlobal } }, host, model) => {
    if (resources === null || isGlobal || host.placed.has(name)) return null;
    for (const { protocol, port } of resources.ports) {
      const isInRange = port >= autoPortRange.first && port <= autoPortRange.last;
      // A confined project uses the same port range for fixed and automatic ports.
      if (protocol !== 'tcp' || (!isInRange && confinedIn === undefined)) continue;
      for (const other of host.placed.keys()) {
        const state = reportedState(model, other, host.id);
        if (state?.port !== port || isDown(state)) continue;
        const reason = `${other} has port ${port} through Ports=auto until it is stopped`;
        return { reason, blockedBy: other };
      }
    }
    return null;
  },
};
