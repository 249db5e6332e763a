import type { Host } from './host.ts';
import type { HostResources } from './host-resources.ts';

/** The load that each unit adds to its machine, even if it reserves no resources. */
const unitWeight = 1;

/**
 * How full a machine is, in percent: the larger of its reserved shares of memory and CPU, plus one
 * for each unit. If units only broke ties between shares, a machine with 1 % reserved would get all
 * units without reservations before a machine with 2 %. If no unit reserves anything, the load is
 * the number of units.
 */
export function loadOf({ hostResources, placed }: Host): number {
  const share = Math.max(shareOf(hostResources, 'memory'), shareOf(hostResources, 'cpu'));
  return 100 * share + unitWeight * placed.size;
}

/** Describes a host's load for users. Null if nothing is reserved on the machine. */
export function describeLoad({ hostResources, placed }: Host): string | null {
  const memory = shareOf(hostResources, 'memory');
  const cpu = shareOf(hostResources, 'cpu');
  if (memory === 0 && cpu === 0) return null;
  const units = placed.size === 1 ? '1 unit' : `${placed.size} units`;
  const fullest = memory >= cpu ? 'memory' : 'CPU';
  return `${units}, ${Math.ceil(100 * Math.max(memory, cpu))} % of its ${fullest} reserved`;
}

/** Returns the reserved fraction. It exceeds 1 if the capacity has shrunk too far. */
function shareOf({ allocated, allocatable }: HostResources, kind: 'memory' | 'cpu'): number {
  if (allocated[kind] === 0) return 0;
  return allocated[kind] / Math.max(1, allocatable[kind]);
}
