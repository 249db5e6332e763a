/*
 * When a routed copy may replace a working one: once the proxies that reached the old copy reach
 * the new one too. Its own check cannot show that, because it runs on the copy's machine.
 *
 * The old copy may be gone by then, as after a restart in place. So the leader notes those proxies
 * in the new copy's address (`Address.expectedProxies`). A proxy that was broken before is not among
 * them, and a copy that nobody reached leaves none.
 */

import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Address } from '../model/address.ts';
import { movesUnderWay } from '../model/move.ts';
import { isUpgraded } from '../model/releases.ts';
import type { ProxyReport, UnconnectableCopy } from '../model/route.ts';
import { dropsLargePackets } from '../text/packet-size.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import { withoutSurgePrefix } from '../unit-file/surge-name.ts';

type AddressFields = Omit<Address, 'modRevision'>;
type Copy = Pick<Address, 'unit' | 'machine'>;

/** An expected proxy has not confirmed that it reaches a copy. */
interface MissingReach {
  readonly address: Address;
  /** Names a proxy that cannot connect, and the port. Null if reports are only outstanding. */
  readonly failure: string | null;
}

/** Returns null if all expected proxies reach the copy, or more than those do, or it replaces none. */
export function missingReachOf(snapshot: ClusterSnapshot, copy: Copy): MissingReach | null {
  const address = addressOfCurrentRun(snapshot, copy);
  if (address?.expectedProxies === undefined) return null;
  // A proxy always reaches its own machine, which must not keep a copy where the others do not.
  const reaching = [...snapshot.proxies.values()].filter(
    (proxy) => hasProbed(proxy, address) && unreachableCopy(proxy, address) === undefined,
  );
  if (reaching.length > address.expectedProxies.length) return null;
  let isOutstanding = false;
  for (const proxy of address.expectedProxies) {
    const report = snapshot.proxies.get(proxy);
    const unreachable = unreachableCopy(report, address);
    if (unreachable !== undefined) {
      const { port, mtu } = unreachable;
      const cause = mtu === undefined ? '' : `, because the network ${dropsLargePackets(mtu)}`;
      const failure = `the proxy on ${proxy} cannot connect to its port ${port}${cause}`;
      return { address, failure };
    }
    isOutstanding ||= !hasProbed(report, address);
  }
  return isOutstanding ? { address, failure: null } : null;
}

/** Returns why an expected proxy cannot reach the copy, or null if none has reported that. */
export function reachFailureOf(snapshot: ClusterSnapshot, copy: Copy): string | null {
  return missingReachOf(snapshot, copy)?.failure ?? null;
}

/** Adds `expectedProxies` to an address that is about to be written. */
export function withExpectedProxies(
  snapshot: ClusterSnapshot,
  fields: AddressFields,
): AddressFields {
  const { expectedProxies: _stored, ...address } = fields;
  if (address.routes === undefined || !isUpgraded(snapshot)) return address;
  const replaced = addressesReplacedBy(snapshot, address);
  // A copy that only gets other fields, as at a blue-green switch, still has to be reached.
  const current = address.isUp ? addressOfCurrentRun(snapshot, address) : null;
  const unfinished = [current, ...replaced.filter((at) => isFailedAttempt(snapshot, at))];
  const open = new Set(unfinished.flatMap((at) => at?.expectedProxies ?? []));
  const expectedProxies = [...snapshot.proxies.values()]
    .filter(
      ({ machine, hash }) => hash !== null && snapshot.machines.get(machine)?.awaySince === null,
    )
    .filter((proxy) => open.has(proxy.machine) || replaced.some((at) => reached(proxy, at)))
    .map(({ machine }) => machine);
  return expectedProxies.length === 0 ? address : { ...address, expectedProxies };
}

/** An address that is older than the assignment belongs to a copy that no change has restarted. */
function addressOfCurrentRun(snapshot: ClusterSnapshot, { unit, machine }: Copy): Address | null {
  const address = snapshot.addresses.get(unit)?.get(machine);
  const assignedAt = snapshot.assignments.get(unit)?.get(machine)?.modRevision ?? Infinity;
  return address?.isUp === true && address.modRevision > assignedAt ? address : null;
}

/** A copy replaces its own last run, or else the unit elsewhere. A surge copy replaces its instance. */
function addressesReplacedBy(snapshot: ClusterSnapshot, { unit, machine }: Copy): Address[] {
  const { addresses, maintenance, units } = snapshot;
  const own = addresses.get(unit)?.get(machine);
  if (own !== undefined) return [own];
  if (unitFactsIn(snapshot, unit, units.get(unit)?.hash ?? '').isGlobal) return [];
  const others = addresses.get(unit) ?? addresses.get(withoutSurgePrefix(unit));
  return [...(others?.values() ?? [])].filter((other) => {
    const task = maintenance.get(other.machine)?.task;
    // A forced drain has to empty its machine even if that is the only one which a proxy reaches.
    return task?.type !== 'drain' || task.isForced !== true;
  });
}

/** Whether a move has failed on this machine. Its next attempt has to satisfy the same proxies. */
function isFailedAttempt({ moves }: ClusterSnapshot, { unit, machine }: Copy): boolean {
  return movesUnderWay(moves).some(
    ({ units, failedOn }) => units.includes(unit) && failedOn.includes(machine),
  );
}

/** Whether the proxy reaches the address. If it is down or not probed yet, the last result counts. */
function reached(proxy: ProxyReport, address: Address): boolean {
  if (address.routes === undefined) return false;
  if (address.isUp && unreachableCopy(proxy, address) !== undefined) return false;
  if (address.isUp && hasProbed(proxy, address)) return true;
  return address.expectedProxies?.includes(proxy.machine) === true;
}

function hasProbed(proxy: ProxyReport | undefined, { modRevision }: Address): boolean {
  return (proxy?.probedRevision ?? 0) >= modRevision;
}

function unreachableCopy(
  proxy: ProxyReport | undefined,
  copy: Copy,
): UnconnectableCopy | undefined {
  const { unit, machine } = copy;
  return proxy?.unreachable?.find((each) => each.unit === unit && each.machine === machine);
}
