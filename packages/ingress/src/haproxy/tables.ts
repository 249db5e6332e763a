import { createHash } from 'node:crypto';
import type { RecordCacheSnapshot } from '@muster/core/interfaces/discovery';
import type { Address } from '@muster/core/model/address';
import { hostAsIdentifier } from '@muster/core/model/route';
import { backendsByRoute, activeBackends, fallbackBackend } from '@muster/core/routes/backends';
import type { RouteBackend } from '@muster/core/routes/backends';

export type BackendServer = Pick<
  RouteBackend,
  'unit' | 'machine' | 'ip' | 'port' | 'isH2c' | 'hasReuse' | 'hasPostReuse' | 'rules'
>;

export type Endpoint = Pick<BackendServer, 'ip' | 'port'>;

export interface BackendTable {
  readonly servers: readonly BackendServer[];
  /** Whether requests wait, instead of failing, while there is no server. False after a timeout. */
  readonly holds: boolean;
  /** If the table has no servers, the units whose copies it is waiting for. */
  readonly awaited?: readonly string[];
  /** Set during a blue-green update, in which old and new servers must not overlap. */
  readonly switchesAtOnce?: true;
  /** The instance that the backup server points at while surge copies get the requests. */
  readonly fallback?: BackendServer | undefined;
}

/** The tables by backend name. A route without a table has no copy, and responds with 503. */
export type BackendTables = Readonly<Record<string, BackendTable>>;

/** How long HAProxy makes a request wait while its route has no backend server. */
export const noBackendTimeoutMs = 60_000;

/**
 * The backup server of each backend. Unless it points at a fallback, it refuses connections, so
 * that HAProxy retries and requests wait.
 */
export const dummyServerName = 'hold';

/** A server cannot change its protocol, so this one is enabled while the fallback speaks h2c. */
export const h2cBackupName = 'h2c-hold';

/** They have the same address, and HAProxy uses the first that is enabled. */
export const backupServerNames = [h2cBackupName, dummyServerName];

export const refusingAddress = { ip: '127.0.0.1', port: 1 };

/** Names HAProxy's backend for a `routeKey`. The name does not depend on any other route. */
export function backendNameOf(route: string): string {
  const key = hostAsIdentifier(route);
  const [host = ''] = key.split('/', 1);
  if (key === `${host}/`) return `host:${host}`;
  return `path:${host}:${createHash('sha256').update(key).digest('hex').slice(0, 16)}`;
}

/** Returns the frontend's condition for requests to a host at or below a path. */
export function routeCondition(host: string, path: string): string {
  const below = path === '/' ? '' : ` { path,concat(/) -m beg ${path}/ }`;
  return `{ var(txn.host) -m str ${hostAsIdentifier(host)} }${below}`;
}

/** Returns a server's address as `IP:PORT`. The port follows the last colon. */
export function backendServerName({ ip, port }: Endpoint): string {
  return `${ip.includes(':') ? new URL(`http://[${ip}]`).hostname.slice(1, -1) : ip}:${port}`;
}

const h2cPrefix = 'h2c-';

/** Names a server in HAProxy. The name includes the protocol, because a server cannot change it. */
export function haproxyServerName(server: BackendServer): string {
  return (server.isH2c ? h2cPrefix : '') + backendServerName(server);
}

export function addressOfServerName(name: string): string {
  return name.replace(h2cPrefix, '');
}

/** HAProxy maps clients to servers by these ids, so they must be the same in all its processes. */
export function serverIdOf(name: string): number {
  return 1000 + (createHash('sha256').update(name).digest().readUInt32BE() >>> 2);
}

/** An HTTP/2 connection must close with its last stream, or it would count as an open request. */
export const h2cServerOptions = 'proto h2 pool-max-conn 0';

/**
 * Makes HAProxy leave out a server that refuses connections, until it accepts one again. HAProxy
 * pauses between retries only if at most one server is left, so without this a request would use
 * up its retries at once, and never reach the backup server.
 */
export const connectionCheckOptions =
  'check inter 60s fastinter 250ms downinter 250ms rise 1 observe layer4 error-limit 3 on-error mark-down';

/** With the default weight of 1, the hash ring of `balance source` spreads clients unevenly. */
const usualOptions = `weight 100 ${connectionCheckOptions}`;

/** Returns the address and the options that follow the name of a server in HAProxy. */
export function serverArguments(name: string, isCustom: boolean, http1Options = ''): string {
  const protocol = name.startsWith(h2cPrefix) ? h2cServerOptions : http1Options;
  return [addressOfServerName(name), !isCustom && usualOptions, protocol].filter(Boolean).join(' ');
}

/** Returns the names of the servers that have to be enabled, each of them once. */
export function enabledServerNames(table: BackendTable | undefined): ReadonlySet<string> {
  if (table === undefined) return new Set();
  const names = new Set(table.servers.map(haproxyServerName));
  if (table.fallback?.isH2c) names.add(h2cBackupName);
  return table.holds ? names.add(dummyServerName) : names;
}

/**
 * Computes the servers of each backend from the address records.
 * @param before - the last tables, which stand in for unreadable records
 * @param overdue - the backends that have been holding requests for `noBackendTimeoutMs`
 */
export function planBackendTables(
  { records, unreadable }: RecordCacheSnapshot<Address>,
  before: BackendTables,
  overdue: ReadonlySet<string>,
): BackendTables {
  const found = new Map<string, BackendServer[]>();
  const details = new Map<string, Omit<BackendTable, 'servers' | 'holds'>>();
  for (const [key, copies] of backendsByRoute(records.values())) {
    const servers = activeBackends(copies).map(serverOf);
    const fallback = fallbackBackend(copies);
    found.set(backendNameOf(key), servers);
    details.set(backendNameOf(key), {
      ...(servers.length === 0 && { awaited: copies.map(({ unit }) => unit).sort() }),
      ...(fallback && { fallback: serverOf(fallback) }),
      ...(copies.some(({ isStandby }) => isStandby) && { switchesAtOnce: true }),
    });
  }
  const unknown = new Set(unreadable.filter((key) => !records.has(key)));
  for (const [backend, { servers }] of Object.entries(before)) {
    const kept = servers.filter((server) => unknown.has(addressKey(server)));
    if (kept.length > 0) found.set(backend, [...(found.get(backend) ?? []), ...kept]);
  }
  const tables: Record<string, BackendTable> = {};
  for (const [backend, servers] of found) {
    const hasGivenUp = before[backend]?.holds === false || overdue.has(backend);
    servers.sort((a, b) => (addressKey(a) < addressKey(b) ? -1 : 1));
    const holds = servers.length > 0 || !hasGivenUp;
    tables[backend] = { servers, holds, ...details.get(backend) };
  }
  return tables;
}

function serverOf(copy: RouteBackend): BackendServer {
  const { isUp: _up, isFailing: _failing, isStandby: _standby, ...server } = copy;
  return server;
}

export function addressKey({ unit, machine }: Pick<Address, 'unit' | 'machine'>): string {
  return `${unit}/${machine}`;
}
