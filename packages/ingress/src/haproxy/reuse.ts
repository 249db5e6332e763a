import type { RoutePath } from '@muster/core/model/route';
import { backendServerName, connectionCheckOptions, refusingAddress } from './tables.ts';
import type { BackendTables, Endpoint } from './tables.ts';

/*
 * A route with `RouteReuse=yes` has a second backend, whose servers keep their connections. They
 * are fixed slots that get an address at run time, because `add server` refuses `tcp-ut`.
 */

const slotNames = Array.from({ length: 16 }, (_, index) => `slot${index + 1}`);

export interface ReuseSlot {
  readonly name: string;
  /** As `IP:PORT`. A disabled slot keeps its last address. */
  readonly address: string;
  readonly isEnabled: boolean;
}

export interface SlotCommand {
  readonly type: 'slot';
  /** The backend that has the slot. */
  readonly backend: string;
  readonly slot: string;
  /** Null disables the slot. */
  readonly to: Endpoint | null;
}

export function reuseBackendOf(backend: string): string {
  return `reuse:${backend}`;
}

export function postBackendOf(backend: string): string {
  return `once:${backend}`;
}

export function isPostBackend(backend: string): boolean {
  return backend.startsWith('once:');
}

/** A retried request passes both backends, so only directives that can run twice are possible. */
const repeatableDirective = /^\s*(?:$|#|http-(?:after-)?response\s+(?:set|del)-header\s)/;

export function hasReuseBackend(route: RoutePath, directives = ''): boolean {
  if (route.hasReuse !== true || route.hasAffinity || route.redirectTo !== undefined) return false;
  return directives.split('\n').every((line) => repeatableDirective.test(line));
}

/** Declares the frontend's ACL for requests that need a connection of their own. */
export function noReuseAclLines(maxConnections: number): string[] {
  return [
    ...['content-length', 'transfer-encoding', 'upgrade'].map(
      (header) => `acl no-reuse req.fhdr(${header}) -m found`,
    ),
    // A retry needs a second connection to the frontend.
    `acl no-reuse fe_conn ge ${Math.floor(maxConnections / 2)}`,
  ];
}

/** Returns the frontend's rule for one route. `matches` is the condition for its host and path. */
export function reuseRoutingLines(main: string, matches: string, maxConnections: number): string[] {
  const backend = reuseBackendOf(main);
  const { acls, condition } = slotAvailability(backend, `up:${main}`, maxConnections);
  return [
    ...acls,
    `use_backend ${backend} if ${matches} METH_GET !relayed !leaving !no-reuse ${condition}`,
  ];
}

/** Further requests go to the main backend, which enforces the route's share of connections. */
export function slotCapacity(maxConnections: number): number {
  return Math.ceil(maxConnections / 10);
}

/** Returns the frontend's condition that a backend's slots can take a request, and its ACL. */
export function slotAvailability(
  backend: string,
  aclName: string,
  maxConnections: number,
): { acls: string[]; condition: string } {
  return {
    acls: slotNames.map((slot) => `acl ${aclName} srv_is_up(${backend}/${slot})`),
    condition: `${aclName} { be_conn(${backend}) lt ${slotCapacity(maxConnections)} }`,
  };
}

/**
 * The first attempt goes to a slot, and the only retry through the frontend to the main backend.
 * @param id - identifies the route in the name of a variable
 */
export function reuseServerLines(main: string, id: string, runtime: string): string[] {
  return [
    // Idle connections delay the stop of an instance, so they are closed soon.
    ...slotLines(main, id, '200ms'),
    // With only one such server, HAProxy would pause before the retry.
    ...[1, 2].map((n) => `server retry${n} '${runtime}/newest.sock' send-proxy-v2 pool-max-conn 0`),
  ];
}

/** The slots have no weight: `use-server` takes them in turn, and the retry goes to other servers. */
export function slotLines(main: string, id: string, purgeDelay: string): string[] {
  const turn = `proc.turn_${id}`;
  const options = `weight 0 disabled pool-purge-delay ${purgeDelay} tcp-ut 7s ${connectionCheckOptions}`;
  return [
    'option http-keep-alive',
    'http-reuse always',
    'retry-on conn-failure empty-response',
    'retries 1',
    // `tcp-ut` also ends the keepalive probes, so it has to cover 2 s without one and a gap of 3 s.
    'srvtcpka-idle 2s',
    'srvtcpka-intvl 1s',
    `http-request set-var(txn.count) nbsrv(${main})`,
    `http-request set-var(txn.skip) var(${turn},0),add(1),set-var(${turn}),mod(txn.count)`,
    ...slotNames.map(
      (slot) =>
        `use-server ${slot} if { srv_is_up(${slot}) } { var(txn.skip),sub(1),set-var(txn.skip) -m int lt 0 }`,
    ),
    `server-template slot ${slotNames.length} ${backendServerName(refusingAddress)} ${options}`,
  ];
}

/**
 * Gives each server of the route a slot. If one cannot have any, all slots are disabled, and the
 * main backend takes all requests.
 * @param connected - the addresses to which HAProxy may have connections. Their slots get no other
 * address, because they would go on using those connections.
 */
export function commandsToSyncSlots(
  backend: string,
  tables: BackendTables,
  slots: readonly ReuseSlot[],
  connected: ReadonlySet<string>,
): SlotCommand[] {
  const main = backend.slice(backend.indexOf(':') + 1);
  const servers = tables[main]?.servers ?? [];
  const wanted = new Map(servers.map((server) => [backendServerName(server), server]));
  const free = slots.filter(
    ({ address, isEnabled }) => !isEnabled && !connected.has(address) && !wanted.has(address),
  );
  const chosen = new Map(
    [...wanted].map(([address, server]) => [
      slots.find((slot) => slot.address === address) ?? free.shift(),
      server,
    ]),
  );
  const option = isPostBackend(backend) ? 'hasPostReuse' : 'hasReuse';
  if (chosen.has(undefined) || servers.some((server) => !server[option] || server.isH2c))
    chosen.clear();
  return slots
    .filter((slot) => slot.isEnabled !== chosen.has(slot))
    .map((slot) => ({ type: 'slot', backend, slot: slot.name, to: chosen.get(slot) ?? null }));
}

export function formatReuseServerCommand({ backend, slot, to }: SlotCommand): string {
  const server = `server ${backend}/${slot}`;
  if (to === null) return `disable ${server}`;
  return `set ${server} addr ${to.ip} port ${to.port};enable ${server}`;
}
