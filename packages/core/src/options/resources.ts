import { publishesAutoPort } from '../quadlet/auto-port.ts';
import { unquote, containerOrPodValues } from '../quadlet/stored-text.ts';
import { firstFewSentences } from '../text/first-few.ts';
import {
  canonicalSize,
  parseByteAmount,
  parseCountAmount,
  parseCpuNumbers,
  parseMilliCpus,
  parsePermyriad,
} from '../text/quantities.ts';
import type { ResourceAmount } from '../text/quantities.ts';
import { hasAutoPort, portsOptionWords } from '../unit-file/auto-port.ts';
import type { UnitFileFindings } from '../unit-file/findings.ts';
import { isSystemdTrue, lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers, parseUnitName, sectionOfType } from '../unit-file/unit-name.ts';
import { diskMaxBytes } from './disk-max.ts';
import { parseListenAddress, parsePorts } from './ports.ts';
import type { PortClaim, PortRange } from './ports.ts';

/** Countable resources, in bytes, thousandths of a CPU, bytes, and tasks. */
export const resourceKinds = ['memory', 'cpu', 'disk', 'tasks'] as const;
export type ResourceKind = (typeof resourceKinds)[number];

/** The amount of one resource that the scheduler reserves for a unit on its machine. */
export interface ResourceNeed {
  readonly kind: ResourceKind;
  readonly amount: ResourceAmount;
  /** The line of the unit file that the amount comes from: `MemoryMax=1G`. */
  readonly option: string;
}

/** The resources of a machine that a unit uses. */
export interface UnitResources {
  /** At most one for each kind, without zeros. */
  readonly needs: readonly ResourceNeed[];
  /** The CPUs of `AllowedCPUs=`, which the machine must have. Null if any will do. */
  readonly allowedCpus: { readonly numbers: readonly number[]; readonly option: string } | null;
  readonly ports: readonly PortClaim[];
  /** With `Ports=auto`, the machine picks a TCP port. It is not in `ports`, but counts as first. */
  readonly hasAutoPort?: true;
  /** The service that a socket starts, which may name the same port. Null for other units. */
  readonly starts: string | null;
}

interface ParsedResources extends UnitFileFindings {
  /** Null if the unit uses none of these resources. */
  readonly resources: UnitResources | null;
}

const reservations = {
  MemoryReservation: { kind: 'memory', parse: parseByteAmount, like: '512M, 1.5G or 10%' },
  CPUReservation: { kind: 'cpu', parse: parseCpuAmount, like: '0.5 or 50%' },
  DiskReservation: { kind: 'disk', parse: parseByteAmount, like: '20G or 10%' },
} as const;

export const resourceOptionNames = [
  ...(Object.keys(reservations) as (keyof typeof reservations)[]),
  'DiskMax',
  'Ports',
] as const;

/**
 * The limits that systemd enforces. Without a reservation, a unit reserves its limit. Of several
 * limits of one kind, the first in this list counts, unless one with `besides` is lower.
 */
const limits: readonly {
  readonly kind: ResourceKind;
  readonly option: string;
  readonly parse: (text: string) => ResourceAmount | null;
  readonly besides?: true;
}[] = [
  { kind: 'memory', option: 'MemoryHigh', parse: parseByteAmount },
  { kind: 'memory', option: 'MemoryMax', parse: parseByteAmount, besides: true },
  { kind: 'memory', option: 'MemoryLimit', parse: parseByteAmount },
  { kind: 'cpu', option: 'CPUQuota', parse: parseQuota },
  { kind: 'tasks', option: 'TasksMax', parse: parseCountAmount },
];

/**
 * The unit types whose limits count. Those of a slice do not, because the units in it have their
 * own.
 */
const typesWithProcesses: readonly string[] = ['service', 'socket', 'mount', 'swap'];

export const maxPorts = 256;

/** Reads the resources of the unit `name` from `[X-Fleet]` and from its systemd limits. */
export function readResources(file: UnitFile, name: string): ParsedResources {
  const given = new Set(file.options.map((option) => option.name));
  // A fast path: most units have none of these options.
  if (!relevant.some((option) => given.has(option))) return nothing;
  const problems: string[] = [];
  const warnings: string[] = [];
  const reserved = readReservations(file, name, problems);
  const { type } = parseUnitName(name);
  const section = typesWithProcesses.includes(type) ? sectionOfType(type) : null;
  const limited = section === null ? [] : readLimits(file, section, warnings);
  const count = given.has('DiskMax') ? diskMaxBytes(file) : null;
  if (count !== null) {
    const option = `DiskMax=${lastOption(file, 'X-Fleet', 'DiskMax')}`;
    limited.push({ kind: 'disk', amount: { type: 'count', count }, option });
  }
  const needs = [...reserved.values(), ...limited.filter(({ kind }) => !reserved.has(kind))];
  const ports = [...readPorts(file, name, problems), ...readListens(file, name, warnings)];
  if (ports.length > maxPorts) {
    problems.push(`Ports names ${ports.length} ports; the maximum is ${maxPorts}`);
  }
  ports.push(...readPublished(file, name, warnings));
  warnings.push(...tooSmallLimits(reserved, limited));
  const allowedCpus = section === null ? null : readAllowedCpus(file, section, warnings);
  const nonZero = needs.filter(({ amount }) => amountIn(amount) > 0);
  const auto = hasAutoPort(file) ? ({ hasAutoPort: true } as const) : null;
  if (nonZero.length === 0 && allowedCpus === null && ports.length === 0 && auto === null) {
    return { resources: null, problems, warnings };
  }
  const starts = serviceOf(file, name);
  return { resources: { needs: nonZero, allowedCpus, ports, ...auto, starts }, problems, warnings };
}

const nothing: ParsedResources = { resources: null, problems: [], warnings: [] };

const relevant: readonly string[] = [
  ...resourceOptionNames,
  ...limits.map(({ option }) => option),
  'AllowedCPUs',
  'ListenStream',
  'ListenDatagram',
  'PublishPort',
];

function amountIn(amount: ResourceAmount): number {
  return amount.type === 'count' ? amount.count : amount.permyriad;
}

function readReservations(
  file: UnitFile,
  name: string,
  problems: string[],
): Map<ResourceKind, ResourceNeed> {
  const found = new Map<ResourceKind, ResourceNeed>();
  for (const [option, { kind, parse, like }] of Object.entries(reservations)) {
    const written = lastOption(file, 'X-Fleet', option);
    const text = written && expandSpecifiers(written, name);
    if (text === null || dependsOnInstance(text, name)) continue;
    const amount = parse(text);
    if (amount !== null) found.set(kind, { kind, amount, option: `${option}=${text}` });
    else problems.push(`${option}=${text} is not an amount, such as ${like}`);
  }
  return found;
}

function dependsOnInstance(value: string, name: string): boolean {
  return value.includes('%i') && parseUnitName(name).isTemplate;
}

/**
 * Returns at most one limit of each kind. Like systemd, it ignores invalid values with a warning.
 */
function readLimits(file: UnitFile, section: string, warnings: string[]): ResourceNeed[] {
  const found = new Map<ResourceKind, ResourceNeed>();
  for (const { kind, option, parse, besides } of limits) {
    let last: ResourceNeed | null = null;
    for (const text of optionValues(file, section, option)) {
      const amount = parse(text);
      if (text === 'infinity') last = null;
      else if (amount !== null && amountIn(amount) > 0) {
        last = { kind, amount, option: `${option}=${text}` };
      } else {
        const size = kind === 'memory' ? canonicalSize(text) : text;
        const remedy = size === text ? '' : `: write ${size}`;
        warnings.push(`${option}=${text} in [${section}] is not an amount and is ignored${remedy}`);
      }
    }
    const known = found.get(kind);
    if (last === null) continue;
    if (known === undefined || (besides === true && isLess(last, known))) found.set(kind, last);
  }
  return [...found.values()];
}

/** A percentage and an absolute amount are not comparable without knowing the machine's size. */
function isLess({ amount: a }: ResourceNeed, { amount: b }: ResourceNeed): boolean {
  return a.type === b.type && amountIn(a) < amountIn(b);
}

function parseCpuAmount(text: string): ResourceAmount | null {
  const count = parseMilliCpus(text);
  return count === null ? null : { type: 'count', count };
}

/** `CPUQuota=` accepts only a percentage of one CPU. */
function parseQuota(text: string): ResourceAmount | null {
  return parsePermyriad(text) === null ? null : parseCpuAmount(text);
}

function tooSmallLimits(
  reserved: ReadonlyMap<ResourceKind, ResourceNeed>,
  limited: readonly ResourceNeed[],
): string[] {
  return limited.flatMap((limit) => {
    const need = reserved.get(limit.kind);
    if (need === undefined || !isLess(limit, need)) return [];
    return [`${need.option} is more than the unit may use: ${limit.option}`];
  });
}

function readAllowedCpus(
  file: UnitFile,
  section: string,
  warnings: string[],
): UnitResources['allowedCpus'] {
  const all = new Set<number>();
  const values = optionValues(file, section, 'AllowedCPUs');
  for (const text of values) {
    const numbers = parseCpuNumbers(text);
    if (numbers === null) {
      warnings.push(`AllowedCPUs=${text} in [${section}] is not a list of CPUs and is ignored`);
    } else for (const cpu of numbers) all.add(cpu);
  }
  const numbers = [...all].sort((a, b) => a - b);
  return numbers.length === 0 ? null : { numbers, option: `AllowedCPUs=${values.join(' ')}` };
}

function readPorts(file: UnitFile, name: string, problems: string[]): PortClaim[] {
  const words = portsOptionWords(file)
    .filter((word) => word !== '' && word !== 'auto')
    .map((word) => expandSpecifiers(word, name))
    .filter((word) => !dependsOnInstance(word, name));
  const wrong: string[] = [];
  const tooMany: string[] = [];
  const claims = new Map<string, PortClaim>();
  for (const word of new Set(words)) {
    const range = parsePorts(word);
    if (range === null) wrong.push(word);
    else if (range.last - range.port >= maxPorts) tooMany.push(word);
    else for (const claim of claimsOf(range, `Ports=${word}`)) claims.set(keyOf(claim), claim);
  }
  problems.push(
    ...firstFewSentences(
      wrong,
      (word) => `Ports=${word} is not a port, such as 8080, 8000-8010, 53/udp or 127.0.0.1:80`,
    ),
    ...firstFewSentences(
      tooMany,
      (word) => `Ports=${word} names too many ports; the maximum is ${maxPorts}`,
    ),
  );
  return [...claims.values()];
}

/**
 * Reads the machine's ports from `PublishPort=[[ADDRESS:][PORT]:]INNER[/PROTOCOL]`. Lines that let
 * podman or `Ports=auto` choose a port are left out. An unparsable value is only a warning, because
 * podman may accept it.
 */
function readPublished(file: UnitFile, name: string, warnings: string[]): PortClaim[] {
  const claims: PortClaim[] = [];
  const uncounted: string[] = [];
  for (const written of containerOrPodValues(file, 'PublishPort')) {
    const value = expandSpecifiers(unquote(written), name);
    const [, outer = '', protocol = ''] = /^(.*):[^:/]*(\/\w+)?$/.exec(value) ?? [];
    if ((publishesAutoPort(written) && hasAutoPort(file)) || /(?:^|:)0?$/.test(outer)) continue;
    const option = `PublishPort=${value}`;
    const range = parsePorts(outer + protocol);
    if (range !== null && claims.length + range.last - range.port < maxPorts) {
      claims.push(...claimsOf(range, option));
    } else if (!dependsOnInstance(option, name)) uncounted.push(option);
  }
  const why = `does not count for placement: that takes up to ${maxPorts} ports, written like 8080:80`;
  warnings.push(...firstFewSentences(uncounted, (option) => `${option} ${why}`));
  return claims;
}

function claimsOf({ last, ...first }: PortRange, option: string): PortClaim[] {
  return Array.from({ length: last - first.port + 1 }, (_, i) => {
    return { ...first, port: first.port + i, isShared: false, option };
  });
}

function keyOf({ protocol, port, address }: PortClaim): string {
  return `${protocol}/${port} ${address}`;
}

/** Returns the ports on which systemd listens for a socket unit. */
function readListens(file: UnitFile, name: string, warnings: string[]): PortClaim[] {
  if (parseUnitName(name).type !== 'socket') return [];
  const socketSays = (option: string): string | null => lastOption(file, 'Socket', option);
  // Sockets bound to a device conflict only on that device, and muster does not know devices.
  if (socketSays('BindToDevice') !== null) return [];
  // Sockets in other network namespaces do not conflict.
  if (isSystemdTrue(socketSays('PrivateNetwork')) || socketSays('NetworkNamespacePath') !== null)
    return [];
  const isShared = isSystemdTrue(socketSays('ReusePort'));
  const isIpv6Only = socketSays('BindIPv6Only') === 'ipv6-only';
  const special = (['sctp', 'udplite'] as const).find(
    (each) => each === socketSays('SocketProtocol'),
  );
  const claims = new Map<string, PortClaim>();
  for (const { option, text } of listensOf(file)) {
    const value = expandSpecifiers(text, name);
    // Paths like `%t/app.sock`, abstract sockets and vsock have no port.
    if (/\/|^@|^vsock:/.test(value) || dependsOnInstance(value, name)) continue;
    const place = parseListenAddress(value);
    if (place === null) {
      const what = hasSpecifier(value)
        ? 'is known only on its machine: name its port with Ports='
        : 'is not a port or an address and is ignored';
      warnings.push(`${option}=${value} in [Socket] ${what}`);
      continue;
    }
    const address = place.address === null && isIpv6Only ? '::' : place.address;
    const protocol = special ?? (option === 'ListenStream' ? 'tcp' : 'udp');
    const line = `${option}=${value}`;
    claims.set(line, { protocol, port: place.port, address, isShared, option: line });
  }
  return [...claims.values()];
}

/**
 * Returns whether the value contains a specifier that only systemd can expand. In
 * `[fe80::1]:80%eth0` the `%` begins the name of an interface.
 */
function hasSpecifier(value: string): boolean {
  return /%[A-Za-z](?![A-Za-z0-9])|^%[A-Za-z]/.test(value);
}

/** An empty assignment to any Listen… option removes all addresses before it. */
function listensOf(file: UnitFile): { option: 'ListenStream' | 'ListenDatagram'; text: string }[] {
  let found: { option: 'ListenStream' | 'ListenDatagram'; text: string }[] = [];
  for (const { section, name, value } of file.options) {
    if (section !== 'Socket' || !name.startsWith('Listen')) continue;
    const text = value.replaceAll('\\\n', ' ').trim();
    if (text === '') found = [];
    else if (name === 'ListenStream' || name === 'ListenDatagram')
      found.push({ option: name, text });
  }
  return found;
}

/** Returns the service that a socket starts. See Service= in systemd.socket(5). */
function serviceOf(file: UnitFile, name: string): string | null {
  const { stem, type } = parseUnitName(name);
  if (type !== 'socket') return null;
  const service = lastOption(file, 'Socket', 'Service');
  return service === null ? `${stem}.service` : expandSpecifiers(service, name);
}
