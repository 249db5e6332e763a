import type { Address } from '../model/address.ts';
import { isLabel } from '../options/network-name.ts';
import { nameTable } from './name-table.ts';

/** musl reads only the first 511 bytes of a line. */
const maxLineBytes = 500;
/** The limit of Linux. */
const maxHostnameBytes = 64;

/**
 * Returns the lines for hosts(5), without line ends. Their order does not depend on that of the
 * records. Each line begins with the machine, so that a lookup of the address gives the machine.
 */
export function hostsLines(addresses: Iterable<Address>): string[] {
  const machines = new Map<string, { readonly address: Address; readonly names: Set<string> }>();
  for (const { name, address } of nameTable(addresses)) {
    const key = `${address.ip} ${address.machine}`;
    const known = machines.get(key);
    if (known === undefined) machines.set(key, { address, names: new Set([name]) });
    else known.names.add(name);
  }
  return [...machines]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([, { address, names }]) => wrap(`${address.ip} ${machineName(address)}`, names));
}

/** A machine can report any text as its host name. Its id stands in for one that is not valid. */
function machineName({ hostname, machine }: Address): string {
  const name = [hostname.toLowerCase(), machine.slice(0, 8)].find(
    (each) => each.length <= maxHostnameBytes && each.split('.').every(isLabel),
  );
  return `${name ?? 'unknown'}.machine.muster`;
}

function wrap(start: string, names: Iterable<string>): string[] {
  const lines: string[] = [];
  let line = start;
  for (const name of names) {
    if (line.length + 1 + name.length >= maxLineBytes) {
      lines.push(line);
      line = start;
    }
    line += ` ${name}`;
  }
  return [...lines, line];
}
