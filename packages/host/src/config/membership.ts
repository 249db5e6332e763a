import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { errorCodeOrText, hasErrorCode } from '@muster/core/runtime/errors';
import { isJsonObject } from '@muster/core/text/json-fields';

export const ports = { api: 7450, etcd: 7451, peers: 7452 } as const;

/** The metadata key that says whether a machine is a server or a worker. */
export const roleMetadataKey = 'muster-role';

/**
 * How to connect to an etcd, usually the operator's own. `ca`, `cert` and `key` are paths of PEM
 * files.
 */
export interface EtcdConnectionConfig {
  readonly endpoints: readonly string[];
  readonly ca: string | null;
  readonly cert: string | null;
  readonly key: string | null;
}

/** Says which etcd stores the cluster's data, and under which key prefix. */
export interface EtcdLocation {
  readonly prefix: string;
  /** The addresses of the servers whose API and etcd are used. musterd keeps the list current. */
  readonly servers: readonly string[];
  /** The operator's own etcd. Null if muster runs etcd on its servers. */
  readonly etcd: EtcdConnectionConfig | null;
}

/** The contents of `membership.json`, which `musterctl init` or `join` has written. */
export interface Membership extends EtcdLocation {
  readonly role: 'server' | 'worker';
  /** The machine-id for which the certificates were issued. */
  readonly machine: string;
  /** The address to listen on. Null means the local address of the route to the servers. */
  readonly address: string | null;
  /** The command that has made the machine a member. */
  readonly by: 'init' | 'join';
  /**
   * The progress of `musterctl leave`. `released` means that the cluster has removed the machine.
   * `alone` means that the machine leaves without that, so its data may be the last copy.
   */
  readonly leaving?: (typeof leavingSteps)[number];
}

const leavingSteps = ['begun', 'released', 'alone'] as const;

export const leaveInProgressMessage =
  'this machine is leaving its cluster; "musterctl leave" completes that';

/** Returns the file that marks a restore in progress. muster-etcd.service checks this path, too. */
export function pendingRestorePath(state: string): string {
  return join(state, 'restore/ready.json');
}

export const restoreInterruptedMessage =
  '"musterctl restore" or "musterctl recover" was interrupted on this machine; the same command completes it';

export function machineIdMismatchMessage({ machine }: Membership): string {
  return `this machine has joined with another machine-id (${machine}); run "musterctl leave --force", and join again`;
}

export function membershipPath(state: string): string {
  return join(state, 'membership.json');
}

/** Returns the paths of this machine's PEM files for the API or for etcd. */
export function tlsPaths(
  state: string,
  use: 'api' | 'etcd',
): Record<'ca' | 'cert' | 'key', string> {
  const path = (name: string): string => join(state, 'tls', `${use}-${name}.pem`);
  return { ca: path('ca'), cert: path('cert'), key: join(state, 'tls/key.pem') };
}

/** Puts an IPv6 address in brackets, so that a port can follow it. */
export function bracketIpv6(address: string): string {
  return isIP(address) === 6 ? `[${address}]` : address;
}

export function hostAndPort(address: string, service: keyof typeof ports): string {
  return `${bracketIpv6(address)}:${ports[service]}`;
}

export function serviceUrl(address: string, service: keyof typeof ports): string {
  return `https://${hostAndPort(address, service)}`;
}

/** Returns how this machine connects to etcd. */
export function etcdClientConfigOf(
  { etcd, servers }: EtcdLocation,
  state: string,
): EtcdConnectionConfig {
  const endpoints = servers.map((address) => serviceUrl(address, 'etcd'));
  return etcd ?? { endpoints, ...tlsPaths(state, 'etcd') };
}

/** Returns null if the machine has not joined, and an error message if the file is unusable. */
export async function readMembership(state: string): Promise<Membership | string | null> {
  const path = membershipPath(state);
  const damaged = `${path} is damaged; run musterctl leave --force, and join again`;
  try {
    const value: unknown = JSON.parse(await readFile(path, 'utf8'));
    return isMembership(value) ? value : damaged;
  } catch (error) {
    if (error instanceof SyntaxError) return damaged;
    // EACCES is ignored so that unprivileged users can run --check. They cannot run musterd here.
    if (hasErrorCode(error, 'ENOENT', 'ENOTDIR', 'EACCES')) return null;
    return `cannot read ${path} (${errorCodeOrText(error)})`;
  }
}

type Fields = Readonly<Record<string, unknown>>;
const isText = (value: unknown): boolean => typeof value === 'string';
const isAddress = (value: unknown): boolean => typeof value === 'string' && isIP(value) !== 0;
const isListOf = (value: unknown, isItem: (item: unknown) => boolean): boolean =>
  Array.isArray(value) && value.length > 0 && value.every(isItem);

export function isEtcdLocation(value: unknown): value is EtcdLocation & Fields {
  if (!isJsonObject(value)) return false;
  const { prefix, servers, etcd } = value;
  const isExternal =
    isJsonObject(etcd) &&
    isListOf(etcd['endpoints'], isText) &&
    ['ca', 'cert', 'key'].every((name) => etcd[name] === null || isText(etcd[name]));
  return isText(prefix) && isListOf(servers, isAddress) && (etcd === null || isExternal);
}

function isMembership(value: unknown): value is Membership {
  if (!isEtcdLocation(value)) return false;
  const { role, machine, address, by, leaving } = value;
  return (
    (role === 'server' || role === 'worker') &&
    isText(machine) &&
    (isAddress(address) || (address === null && role === 'worker')) &&
    (by === 'init' || by === 'join') &&
    (leaving === undefined || leavingSteps.some((step) => step === leaving))
  );
}
