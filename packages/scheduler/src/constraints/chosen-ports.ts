import { isDown } from '@muster/core';
import { autoPortRange } from '@muster/core/routes';
import { reportedState } from '../hosts/unit-status.ts';
import type { Constraint } from './constraint.ts';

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
