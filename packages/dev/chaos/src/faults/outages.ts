import { machinesOf, ttlMs, mayCountAsAbsent } from './fault.ts';
import type { Fault, PastFault, Span } from './fault.ts';

/** Faults of a machine that its member of etcd has as well, if it runs one. */
const wholeMachine: readonly Fault['kind'][] = [
  'power-cut',
  'poweroff',
  'reboot',
  'soft-reboot',
  'hang',
  'cut',
  'cut-in',
  'cut-out',
  'crowd-cut',
  'small-mtu',
  'little-cpu',
];

/** After a server is back, its member of etcd needs this long to start and to find the others. */
const rejoinMs = 3000;

/**
 * Returns the times in which two of etcd's three members were out, so that it had no majority.
 * @param servers - machines 1 to this number run a member
 * @param turns - a fault may hit one member while another is out for its maintenance
 */
export function outagesAmong(
  faults: readonly PastFault[],
  servers: number,
  turns: readonly (Span & { readonly member: number })[] = [],
): readonly Span[] {
  const planned = faults.filter(({ fault }) =>
    ['etcd-away', 'etcd-no-quorum'].includes(fault.kind),
  );
  const out = faults.flatMap(({ fault, from, until }) =>
    membersOut(fault, servers).map((member) => ({ member, from, until: until + rejoinMs })),
  );
  const overlaps = out.flatMap((first, i) =>
    [...out.slice(i + 1), ...turns]
      .filter((second) => second.member !== first.member)
      .map((second) => ({
        from: Math.max(first.from, second.from),
        until: Math.min(first.until, second.until),
      })),
  );
  return [...planned, ...overlaps.filter(({ from, until }) => from < until)];
}

/** @returns the numbers of the members; 0 stands for the one that led etcd */
function membersOut(fault: Fault, servers: number): readonly number[] {
  if (fault.kind === 'etcd-leader-kill') return [0];
  if ('member' in fault) return [fault.member];
  if (!wholeMachine.includes(fault.kind)) return [];
  return machinesOf(fault).filter((machine) => machine <= servers);
}

/**
 * Like `mayCountAsAbsent`, but also considers outages at the same time. If musterd is stopped while
 * etcd is away, it cannot tell the cluster that its units run on.
 */
export function mayCountAsAbsentDuring(
  { fault, from }: PastFault,
  outages: readonly Span[],
): readonly number[] {
  if (fault.kind !== 'musterd-stop' || fault.forMs < ttlMs / 2) return mayCountAsAbsent(fault);
  // musterd tries for 3 s. etcd needs up to 2 s to elect a leader after an outage.
  const isUntold = outages.some(
    (outage) => outage.from <= from + 3_000 && outage.until >= from + 1_000,
  );
  return isUntold ? machinesOf(fault) : [];
}
