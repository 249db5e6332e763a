import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Address } from '../model/address.ts';
import type { ProxyReport, UnconnectableCopy } from '../model/route.ts';
import { shortList } from '../text/first-few.ts';
import { isServing } from './condition.ts';
import { dropsLargePackets } from '../text/packet-size.ts';

/**
 * The states of an ingress machine's proxy:
 * - `up`: its unit is up, and HAProxy responds to musterd.
 * - `down`: its unit is not up, or HAProxy does not respond.
 * - `away`: musterd is stopped there. HAProxy may keep serving, but gets no updates.
 * - `absent`: the machine is absent, or is shutting down.
 */
export const proxyStates = ['up', 'down', 'away', 'absent'] as const;

export interface ProxyStatus extends Pick<ProxyReport, 'machine' | 'refused'> {
  /** The copies that are up, but that the proxy cannot connect to. Absent if there are none. */
  readonly unreachable?: readonly UnconnectableCopy[];
  /** The units that are up, and whose connection is not tested yet. Absent if there are none. */
  readonly unprobed?: readonly string[];
  readonly state: (typeof proxyStates)[number];
  readonly problem: string | null;
  /** Human-readable sentences on why the proxy is not up, or not up to date. */
  readonly notes: readonly string[];
}

/** Returns the status of the proxy on one machine. `unit` is the unit with `Proxy=`. */
export function proxyStatus(snapshot: ClusterSnapshot, unit: string, machine: string): ProxyStatus {
  const { problem = null, refused = [] } = snapshot.proxies.get(machine) ?? {};
  const { state, why } = evaluateProxy(snapshot, unit, machine);
  const unreachable = (snapshot.proxies.get(machine)?.unreachable ?? []).filter(
    (copy) =>
      state === 'up' &&
      snapshot.machines.has(copy.machine) &&
      snapshot.addresses.get(copy.unit)?.get(copy.machine)?.isUp === true,
  );
  const phrases = [
    ...(why === undefined ? [] : [why]),
    ...(problem === null ? [] : [`is not current: ${problem}`]),
    ...refused.map(({ credential, message }) => `refuses ${credential}: ${message}`),
  ];
  if (unreachable.length > 0)
    phrases.push(`cannot connect to ${describeUnreachablePorts(unreachable)}.`);
  const notes = phrases.map((phrase) => `The proxy on ${machine} ${phrase}`);
  const unprobed = state === 'up' ? unprobedUnits(snapshot, machine) : [];
  const status = { machine, state, problem, refused, notes };
  return {
    ...status,
    ...(unreachable.length > 0 && { unreachable }),
    ...(unprobed.length > 0 && { unprobed }),
  };
}

function unprobedUnits({ proxies, addresses }: ClusterSnapshot, machine: string): string[] {
  const probed = proxies.get(machine)?.probedRevision ?? Infinity;
  const isUnprobed = ({ isUp, routes, modRevision }: Address): boolean =>
    isUp && routes !== undefined && modRevision > probed;
  return [...addresses].flatMap(([unit, of]) => ([...of.values()].some(isUnprobed) ? unit : []));
}

export function describeUnreachablePorts(copies: readonly UnconnectableCopy[]): string {
  const ports = shortList(
    copies.map(({ unit, machine, port }) => `port ${port} of ${unit} on ${machine}`),
  );
  const mtu = smallestMtu(copies);
  if (mtu === null) return ports;
  const machines = new Set(copies.flatMap((each) => (each.mtu === undefined ? [] : each.machine)));
  return `${ports}. The network to ${shortList([...machines])} ${dropsLargePackets(mtu)}`;
}

/** Returns the MTU with which all these copies are reached. Null if packet size is not the cause. */
export function smallestMtu(copies: readonly UnconnectableCopy[]): number | null {
  const mtus = copies.flatMap(({ mtu }) => mtu ?? []);
  return mtus.length === 0 ? null : Math.min(...mtus);
}

function evaluateProxy(
  { machines, states, proxies }: ClusterSnapshot,
  unit: string,
  id: string,
): { state: ProxyStatus['state']; why?: string } {
  const machine = machines.get(id);
  if (machine === undefined) return { state: 'absent', why: 'is down with its machine.' };
  if (machine.isShuttingDown) return { state: 'absent', why: 'shuts down with its machine.' };
  if (machine.awaySince !== null)
    return { state: 'away', why: 'learns of no change, because musterd is stopped there.' };
  if (!isServing(states.get(unit)?.get(id))) return { state: 'down', why: 'is not up.' };
  if (proxies.get(id)?.hash == null) return { state: 'down', why: 'does not answer musterd.' };
  return { state: 'up' };
}
