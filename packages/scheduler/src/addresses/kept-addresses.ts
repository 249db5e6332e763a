import { factsOf, networkNames, reachablePorts } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';
import { isHeld, keptCopiesOf } from '@muster/core/recovery';
import type { KeptCopy } from '@muster/core/recovery';
import { readResourceUser } from '../hosts/previous-content.ts';
import { reachOf } from '../model/copy-address.ts';
import type { AddressContent } from '../model/copy-address.ts';

/** Returns the addresses of a unit's kept copies, with the ports of the files that they run. */
export function keptAddresses(snapshot: ClusterSnapshot, name: string): AddressContent[] {
  return keptCopiesOf(snapshot, name).flatMap((copy) => {
    const machine = snapshot.machines.get(copy.machine);
    const text = snapshot.files.get(copy.hash) ?? copy.kept.excerpt;
    const user = readResourceUser(name, text);
    const { routes } = factsOf(name, text).routing;
    const ports = reachablePorts(name, user?.requirements.resources ?? null);
    if (ports.length === 0 && routes === undefined) return [];
    if (machine?.address == null || !mayHaveName(snapshot, copy)) return [];
    const { address: ip, hostname, isShuttingDown } = machine;
    const reach = reachOf({ ports, routes }, copy, isShuttingDown === true);
    return { unit: name, machine: copy.machine, ip, hostname, ...reach };
  });
}

/**
 * Whether a kept copy is published. Only its machine vouches for it, so it joins a name that is in
 * use only at the end of the hold, when an operator has reviewed the kept units.
 */
function mayHaveName(snapshot: ClusterSnapshot, { unit, machine }: KeptCopy): boolean {
  const { addresses, assignments, restore } = snapshot;
  if ([addresses, assignments].some((records) => records.get(unit)?.has(machine))) return true;
  if (restore === null) return false;
  return isHeld(restore) || ![...addresses.keys()].some((each) => nameOf(each) === nameOf(unit));
}

function nameOf(unit: string): string | undefined {
  const names = networkNames(unit);
  return names?.group ?? names?.own;
}
