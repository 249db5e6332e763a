import type { Address } from '../model/address.ts';
import { isRouteOnly } from '../model/route.ts';
import { unitDnsNames } from '../options/network-name.ts';
import { isIpAddress } from '../options/ports.ts';

/** One copy of a unit under one of its names. */
interface NameEntry {
  readonly name: string;
  /** The name covers all instances of a template. The copy also has a name of its own. */
  readonly isGroup: boolean;
  readonly address: Address;
}

/**
 * Returns the copies that each name stands for: those that are up, or all if none is. Clients cope
 * better with a refused connection than with an unknown name.
 *
 * The result is sorted by name, unit and machine. The name of a template comes before those of its
 * instances.
 */
export function buildHostNameTable(addresses: Iterable<Address>): NameEntry[] {
  const byName = new Map<string, NameEntry[]>();
  const add = (key: string, entry: NameEntry) =>
    byName.getOrInsertComputed(key, () => []).push(entry);
  for (const address of addresses) {
    const names = unitDnsNames(address.unit);
    if (names === null || isRouteOnly(address) || !isIpAddress(address.ip)) continue;
    const { own, group } = names;
    add(group === null ? own : `${group} ${own}`, { name: own, isGroup: false, address });
    if (group !== null) add(group, { name: group, isGroup: true, address });
  }
  return [...byName.keys()].sort().flatMap((key) => {
    // The unit `web.service` and the template `web@.service` have the same DNS name. If both exist,
    // that name resolves to `web.service` alone, and the instances keep only their own names.
    const owners = prefer(byName.get(key) ?? [], ({ isGroup }) => !isGroup);
    return prefer(owners, ({ address }) => address.isUp).sort(byCopy);
  });
}

function prefer(entries: NameEntry[], isBetter: (entry: NameEntry) => boolean): NameEntry[] {
  return entries.some(isBetter) ? entries.filter(isBetter) : entries;
}

function byCopy({ address: a }: NameEntry, { address: b }: NameEntry): number {
  return (a.unit === b.unit ? a.machine < b.machine : a.unit < b.unit) ? -1 : 1;
}
