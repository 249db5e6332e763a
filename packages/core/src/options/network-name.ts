import type { ReachablePort } from '../model/address.ts';
import { autoPort } from '../model/route.ts';
import { parseUnitName } from '../unit-file/unit-name.ts';
import type { PortClaim } from './ports.ts';
import type { UnitResources } from './resources.ts';

interface NetworkNames {
  /** `db.muster` for `db.service`, and `1.web.muster` for `web@1.service`. */
  readonly own: string;
  /** The name that all instances share, like `web.muster`. Null if the unit is not an instance. */
  readonly group: string | null;
}

/** Returns the `.muster` host names for a unit with ports. Null if its name is no DNS label. */
export function unitDnsNames(unit: string): NetworkNames | null {
  const { prefix, instance } = parseUnitName(unit);
  if (!isDnsLabel(prefix) || prefix === 'machine') return null;
  const name = `${prefix}.muster`;
  if (instance === null) return { own: name, group: null };
  return isDnsLabel(instance) ? { own: `${instance}.${name}`, group: name } : null;
}

/** Whether the text is a valid DNS label, in lower case. */
export function isDnsLabel(text: string): boolean {
  return /^(?!-)[a-z0-9-]{1,63}(?<!-)$/.test(text);
}

/** Returns the ports that other machines reach under a unit's host name, sorted. */
export function reachablePorts(unit: string, resources: UnitResources | null): ReachablePort[] {
  if (resources === null || (resources.ports.length === 0 && !resources.hasAutoPort)) return [];
  if (unitDnsNames(unit) === null) return [];
  const ports = new Map<string, ReachablePort>();
  if (resources.hasAutoPort) ports.set('auto', { port: autoPort, protocol: 'tcp' });
  for (const { port, protocol } of resources.ports.filter(isNonLoopbackPort)) {
    ports.set(`${port}/${protocol}`, { port, protocol });
  }
  return [...ports.values()].sort((a, b) => a.port - b.port || (a.protocol < b.protocol ? -1 : 1));
}

export function isNonLoopbackPort({ address }: PortClaim): boolean {
  return !/^127\.|^::1(?:%|$)/.test(address ?? '');
}

export function missingDnsNameWarnings(unit: string, resources: UnitResources | null): string[] {
  const option = resources?.hasAutoPort
    ? 'Ports=auto'
    : resources?.ports.find(isNonLoopbackPort)?.option;
  if (option === undefined) return [];
  const { prefix, isTemplate } = parseUnitName(unit);
  if (unitDnsNames(isTemplate ? `${prefix}.service` : unit) !== null) return [];
  const why =
    prefix === 'machine'
      ? 'machine.muster is reserved for the machines'
      : 'each part of a host name has up to 63 of a-z, 0-9 and "-", with no "-" at its ends';
  return [`in spite of ${option} the unit gets no name in .muster: ${why}`];
}
