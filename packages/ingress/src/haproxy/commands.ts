import { enabledServers, holdServer } from './tables.ts';
import type { ProxyTables } from './tables.ts';

/** The state that HAProxy's newest worker reports. */
export interface RunningProxy {
  /** As from `structureHash`. */
  readonly hash: string;
  /** The ready path answers 503. */
  readonly isLeaving: boolean;
  /** backend → server → whether it is enabled. Operators' own backends and servers are left out. */
  readonly backends: ReadonlyMap<string, ReadonlyMap<string, boolean>>;
}

/** HAProxy 2.6 gives these only to the servers in its file, and keeps no connection to others. */
const poolDefaults = 'pool-max-conn -1 pool-purge-delay 5s';

/** A server that was added is disabled. */
export type ProxyCommand =
  | {
      readonly type: 'add' | 'enable' | 'disable';
      readonly backend: string;
      readonly server: string;
    }
  | { readonly type: 'leave' }
  | { readonly type: 'stay' };

/**
 * Returns the next commands that bring HAProxy to these tables. A backend loses servers only once it
 * is seen to have all new ones, so a change takes two rounds.
 */
export function tableCommands(tables: ProxyTables, { backends }: RunningProxy): ProxyCommand[] {
  return [...backends].flatMap(([backend, servers]): ProxyCommand[] => {
    const wanted = enabledServers(tables[backend]);
    const missing = [...wanted].filter((server) => servers.get(server) !== true);
    if (missing.length > 0) {
      return missing.flatMap((server) => [
        ...(servers.has(server) ? [] : [{ type: 'add' as const, backend, server }]),
        { type: 'enable', backend, server },
      ]);
    }
    return [...servers]
      .filter(([server, isEnabled]) => isEnabled && !wanted.has(server))
      .map(([server]) => ({ type: 'disable', backend, server }));
  });
}

export function commandText(command: ProxyCommand): string {
  if (command.type === 'leave') return 'add acl #1 yes';
  if (command.type === 'stay') return 'del acl #1 yes';
  const { type, backend, server } = command;
  if (type !== 'add') return `${type} server ${backend}/${server}`;
  // Only the second command gives the new server its cookie in HAProxy 2.6, if the host has cookies.
  return `add server ${backend}/${server} ${server} ${poolDefaults};enable dynamic-cookie backend ${backend}`;
}

/** The hash comes last, so an answer that has it is complete. */
export const inspectionText = 'show servers state;show acl #1;show info';

/** Reads the answer to `inspectionText`. null: it is cut short, or the file is not from musterd. */
export function parseInspection(answer: string): RunningProxy | null {
  const hash = /^description: (\w+)\n/im.exec(answer)?.[1];
  if (hash === undefined) return null;
  const backends = new Map<string, Map<string, boolean>>();
  const rows = answer.matchAll(/^\d+ ((?:host|path):\S+) \d+ (\S+) \S+ \d+ (\d+) /gm);
  for (const [, backend = '', server = '', adminState] of rows) {
    if (server !== holdServer && !/^[\da-f:.]+:\d+$/.test(server)) continue;
    const servers = backends.get(backend) ?? new Map<string, boolean>();
    // The lowest bit of srv_admin_state stands for maintenance.
    backends.set(backend, servers.set(server, Number(adminState) % 2 === 0));
  }
  return { hash, isLeaving: /^0x[\da-f]+ yes$/m.test(answer), backends };
}
