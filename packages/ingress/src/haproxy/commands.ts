import { formatReuseServerCommand } from './reuse.ts';
import type { ReuseSlot, SlotCommand } from './reuse.ts';
import {
  addressOfServerName,
  backendServerName,
  backupServerNames,
  dummyServerName,
  enabledServerNames,
  refusingAddress,
  serverArguments,
  serverIdOf,
} from './tables.ts';
import type { BackendTables, Endpoint } from './tables.ts';

/** The state that HAProxy's newest worker reports. */
export interface HaproxyRuntimeState {
  /** The `proxyConfigHash` of the configuration that the worker has loaded. */
  readonly hash: string;
  /** HAProxy's version, such as `3.0.11-1`. */
  readonly version?: string | undefined;
  /** Whether the readiness endpoint responds with 503, because the proxy is about to stop. */
  readonly isLeaving: boolean;
  /** Whether it responds with 503, because the proxy reaches neither etcd nor an instance. */
  readonly isCutOff?: boolean;
  /** Maps backend and server name to whether it is enabled. Omits servers added by directives. */
  readonly backends: ReadonlyMap<string, ReadonlyMap<string, boolean>>;
  /** Maps each backend to the `IP:PORT` of its backup server. */
  readonly backupAddresses: ReadonlyMap<string, string>;
  /** The slots of the routes with `RouteReuse=`, by the backend that has them. */
  readonly slots?: ReadonlyMap<string, readonly ReuseSlot[]>;
}

/** HAProxy 2.6 applies these pool defaults to servers in its file, but not after `add server`. */
const poolDefaults = 'pool-max-conn -1 pool-purge-delay 5s';

/** A command for HAProxy's admin socket. A server is disabled after `add`, until `enable`. */
export type HaproxyCommand =
  | {
      readonly type: 'add' | 'enable' | 'disable';
      readonly backend: string;
      readonly server: string;
      /** Whether the backend is one of `customBackends`. */
      readonly isCustom?: true;
    }
  | {
      readonly type: 'point-backup';
      readonly backend: string;
      readonly to: Endpoint;
    }
  | SlotCommand
  | { readonly type: 'cut-off'; readonly isCutOff: boolean }
  | { readonly type: 'leave' }
  | { readonly type: 'stay' };

/**
 * Returns the next commands that make HAProxy's servers match the tables. Old servers of a backend
 * are disabled only once all new ones are seen to be enabled, so a change takes two rounds. With
 * `switchesAtOnce`, the first round only adds servers, and the second enables and disables them.
 * @param custom - the result of `customBackends`
 */
export function commandsToSyncServers(
  tables: BackendTables,
  { backends, backupAddresses }: HaproxyRuntimeState,
  custom: ReadonlySet<string>,
): HaproxyCommand[] {
  const backups = [...backupAddresses].flatMap(([backend, address]): HaproxyCommand[] => {
    const to = tables[backend]?.fallback ?? refusingAddress;
    return address === backendServerName(to) ? [] : [{ type: 'point-backup', backend, to }];
  });
  const changes = [...backends].flatMap(([backend, servers]): HaproxyCommand[] => {
    const wanted = enabledServerNames(tables[backend]);
    const missing = [...wanted].filter((server) => servers.get(server) !== true);
    const surplus = [...servers].flatMap(([server, isEnabled]) =>
      isEnabled && !wanted.has(server) ? server : [],
    );
    const options = custom.has(backend) && { isCustom: true as const };
    const commands = (type: 'add' | 'enable' | 'disable', names: readonly string[]) =>
      names.map((server) => ({ type, backend, server, ...options }));
    if (tables[backend]?.switchesAtOnce === true) {
      const unknown = missing.filter((server) => !servers.has(server));
      if (unknown.length > 0) return commands('add', unknown);
      return [...commands('enable', missing), ...commands('disable', surplus)];
    }
    if (missing.length === 0) return commands('disable', surplus);
    return missing.flatMap((server) => [
      ...commands('add', servers.has(server) ? [] : [server]),
      ...commands('enable', [server]),
    ]);
  });
  return [...backups, ...changes];
}

export function formatHaproxyCommand(command: HaproxyCommand): string {
  if (command.type === 'leave') return 'add acl #1 yes';
  if (command.type === 'stay') return 'del acl #1 yes';
  // HAProxy 2.6 counts `set var` as experimental.
  if (command.type === 'cut-off')
    return `experimental-mode on;set var proc.cut_off bool(${command.isCutOff})`;
  if (command.type === 'slot') return formatReuseServerCommand(command);
  if (command.type === 'point-backup') {
    const { backend, to } = command;
    const address = `addr ${to.ip} port ${to.port}`;
    return backupServerNames.map((name) => `set server ${backend}/${name} ${address}`).join(';');
  }
  const { type, backend, server, isCustom = false } = command;
  if (type !== 'add') return `${type} server ${backend}/${server}`;
  const add = `add server ${backend}/${server} ${serverArguments(server, isCustom, poolDefaults)}`;
  const check = isCustom ? '' : `;enable health ${backend}/${server}`;
  // The second command has an effect only if another server has that id. With sticky sessions,
  // HAProxy 2.6 gives a new server its cookie only after the third.
  return `${add} id ${serverIdOf(server)};${add};enable dynamic-cookie backend ${backend}${check}`;
}

/** Queries HAProxy's state. The hash comes last, so a response that contains it is complete. */
export const haproxyStateQuery = 'show servers state;show acl #1;get var proc.cut_off;show info';

/** Parses the response to `haproxyStateQuery`. Null if truncated or from a foreign HAProxy. */
export function parseHaproxyState(answer: string): HaproxyRuntimeState | null {
  const hash = /^description: (\w+)\n/im.exec(answer)?.[1];
  if (hash === undefined) return null;
  const backends = new Map<string, Map<string, boolean>>();
  const backupAddresses = new Map<string, string>();
  const slots = new Map<string, ReuseSlot[]>();
  const rows = answer.matchAll(
    /^\d+ ((reuse:|once:)?(?:host|path):\S+) \d+ (\S+) (\S+) \d+ (\d+) (?:\S+ ){11}(\d+) /gm,
  );
  for (const [, backend = '', reuse, server = '', ip = '', adminState, port] of rows) {
    const address = (): string => backendServerName({ ip, port: Number(port) });
    // The lowest bit of srv_admin_state stands for maintenance.
    const isEnabled = Number(adminState) % 2 === 0;
    if (reuse !== undefined && server.startsWith('slot')) {
      const slot = { name: server, address: address(), isEnabled };
      slots.set(backend, [...(slots.get(backend) ?? []), slot]);
    }
    if (server === dummyServerName) backupAddresses.set(backend, address());
    if (!/^(?:h2c-)?(?:hold|[\da-f:.]+:\d+)$/.test(server)) continue;
    const servers = backends.get(backend) ?? new Map<string, boolean>();
    backends.set(backend, servers.set(server, isEnabled));
  }
  const version = /^Version: (\S+)/m.exec(answer)?.[1];
  const isLeaving = /^0x[\da-f]+ yes$/m.test(answer);
  const isCutOff = /^proc\.cut_off: .*<1>$/m.test(answer);
  return { hash, version, isLeaving, isCutOff, backends, backupAddresses, slots };
}

/** Says which sessions have to end. */
export interface SessionSelection {
  readonly servers: readonly Endpoint[];
  /** Unless this is set, a server keeps its sessions while one comes directly from a client. */
  readonly includesDirect: boolean;
}

/**
 * Returns the commands that end these sessions in one worker.
 * @param answer - the worker's response to `show sess`
 * @param isOld - whether a reload has replaced the worker, which then refuses commands for servers
 */
export function commandsToEndSessions(
  answer: string,
  { servers, includesDirect }: SessionSelection,
  isOld: boolean,
): string[] {
  const addresses = new Set(servers.map(backendServerName));
  const rows = answer.matchAll(/^(0x\w+): proto=(\S+) .* be=((?:host|path):\S+) srv=(\S+) /gm);
  const sessions = [...rows]
    .filter(([, , , , server = '']) => addresses.has(addressOfServerName(server)))
    .map(([, id, protocol = '', backend, server]) => ({
      id,
      server: `${backend}/${server}`,
      isRelayed: protocol.startsWith('unix'),
    }));
  return [...Map.groupBy(sessions, ({ server }) => server)]
    .filter(([, own]) => includesDirect || own.every(({ isRelayed }) => isRelayed))
    .flatMap(([server, own]) =>
      isOld ? own.map(({ id }) => `shutdown session ${id}`) : `shutdown sessions server ${server}`,
    );
}
