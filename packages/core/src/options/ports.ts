const protocols = ['tcp', 'udp', 'sctp', 'udplite'] as const;
type Protocol = (typeof protocols)[number];

const maxPort = 65_535;

/** A port that a unit listens on. */
export interface PortClaim {
  readonly protocol: Protocol;
  /** The port number, from 1 to 65535. */
  readonly port: number;
  /** The canonical bind address. Null means all, `0.0.0.0` all IPv4 and `::` all IPv6 addresses. */
  readonly address: string | null;
  /** Sockets with `ReusePort=yes` can share a port with each other. */
  readonly isShared: boolean;
  /** The line of the unit file that names the port: `Ports=80`. */
  readonly option: string;
}

/** Returns whether two units with these ports cannot run on the same machine. */
export function portsConflict(a: PortClaim, b: PortClaim): boolean {
  if (a.protocol !== b.protocol || a.port !== b.port || (a.isShared && b.isShared)) return false;
  if (a.address === null || b.address === null || a.address === b.address) return true;
  return includesAddress(a.address, b.address) || includesAddress(b.address, a.address);
}

function includesAddress(all: string, one: string): boolean {
  return all === '0.0.0.0' ? !one.includes(':') : all === '::' && one.includes(':');
}

/** An inclusive range of ports, from `port` to `last`. */
export interface PortRange extends Omit<PortClaim, 'option' | 'isShared'> {
  /** Equal to `port` for a single port. */
  readonly last: number;
}

/** Parses `80`, `80/tcp`, `8000-8010`, `127.0.0.1:80` or `[::1]:53-54/udp`. Null if invalid. */
export function parsePorts(text: string): PortRange | null {
  const slash = text.lastIndexOf('/');
  const name = slash === -1 ? 'tcp' : text.slice(slash + 1);
  const protocol = protocols.find((known) => known === name);
  const places = slash === -1 ? text : text.slice(0, slash);
  const [, first = places, digits = null] = /^(.*\d)-(\d{1,5})$/.exec(places) ?? [];
  const place = parseListenAddress(first);
  if (place === null || protocol === undefined) return null;
  const last = digits === null ? place.port : Number(digits);
  return last < place.port || last > maxPort ? null : { protocol, ...place, last };
}

/** Parses a systemd.socket(5) address like `80`, `127.0.0.1:80` or `[fe80::1]:80%eth0`, or null. */
export function parseListenAddress(text: string): Pick<PortClaim, 'port' | 'address'> | null {
  const match = /^(?:(?:\[([^\]]+)\]|(\d+\.\d+\.\d+\.\d+)):)?(\d{1,5})(?:%(\S+))?$/.exec(text);
  if (match === null) return null;
  const [, ipv6, ipv4, digits = '', scope] = match;
  const port = Number(digits);
  if (port < 1 || port > maxPort) return null;
  if (ipv4 !== undefined) return isIpv4(ipv4) ? { port, address: ipv4 } : null;
  if (ipv6 === undefined) return scope === undefined ? { port, address: null } : null;
  const address = canonicalIpv6(ipv6, scope);
  if (address === null) return null;
  // A socket on `::` also accepts IPv4 connections, unless it is configured otherwise.
  return address === '::' ? { port, address: null } : { port, address };
}

/** Whether the text is an IPv4 or IPv6 address, without a scope or anything else. */
export function isIpAddress(text: string): boolean {
  if (!text.includes(':')) return isIpv4(text) && !text.endsWith('.');
  return !text.includes('%') && canonicalIpv6(text, undefined) !== null;
}

function isIpv4(text: string): boolean {
  return /^(?:(?:0|[1-9]\d{0,2})(?:\.|$)){4}$/.test(text) && text.split('.').every((n) => +n < 256);
}

function canonicalIpv6(text: string, outerScope: string | undefined): string | null {
  const [bare = '', innerScope] = text.split('%');
  const url = `http://[${bare}]`;
  if (!/^[0-9a-f:.]+$/i.test(bare) || !URL.canParse(url)) return null;
  const address = new URL(url).hostname.slice(1, -1);
  const scope = innerScope ?? outerScope;
  return mappedIpv4(address) ?? (scope === undefined ? address : `${address}%${scope}`);
}

function mappedIpv4(address: string): string | null {
  const match = /^::ffff:([0-9a-f]+):([0-9a-f]+)$/.exec(address);
  if (match === null) return null;
  const halves = match.slice(1).map((half) => Number.parseInt(half, 16));
  return halves.flatMap((half) => [half >> 8, half & 255]).join('.');
}

/** Describes a port for people: `tcp port 80 on 127.0.0.1`. */
export function describePort({ protocol, port, address }: PortClaim): string {
  return `${protocol} port ${port}${address === null ? '' : ` on ${address}`}`;
}
