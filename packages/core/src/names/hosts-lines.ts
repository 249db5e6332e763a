import type { Address } from '../model/address.ts';
import { isDnsLabel } from '../options/network-name.ts';
import { isIpAddress } from '../options/ports.ts';
import { groupBy } from '../runtime/group-by.ts';
import { buildHostNameTable } from './name-table.ts';

/** musl reads only the first 511 bytes of a line. */
const maxLineBytes = 500;
/** Linux limits a host name to this length. */
const maxHostnameBytes = 64;

/**
 * Returns the lines for hosts(5), without line ends and in a stable order. The first name in each
 * line is the machine's, so that a reverse lookup of the address gives the machine.
 * @param localMachine - the id of the machine that gets the name `machine.muster`
 */
export function hostsFileLines(addresses: Iterable<Address>, localMachine?: string): string[] {
  const all = [...addresses];
  // A copy that is down counts too, so that the name outlasts a restart of the machine's only unit.
  const local = all.find(({ machine, ip }) => machine === localMachine && isIpAddress(ip));
  const table = [
    ...buildHostNameTable(all),
    ...(local === undefined ? [] : [{ name: 'machine.muster', address: local }]),
  ];
  const machines = groupBy(table, ({ address }) => `${address.ip} ${address.machine}`);
  return [...machines]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([, entries]) => {
      const [{ address }] = entries;
      const names = new Set(entries.map(({ name }) => name));
      return wrap(`${address.ip} ${machineName(address)}`, names);
    });
}

/** Returns the machine's name in `.muster`, using its id if the reported host name is invalid. */
function machineName({ hostname, machine }: Address): string {
  const name = [hostname.toLowerCase(), machine.slice(0, 8)].find(
    (each) => each.length <= maxHostnameBytes && each.split('.').every(isDnsLabel),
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
