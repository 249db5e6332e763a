import type { RouteAccessRules, RoutePath } from '@muster/core/model/route';
import { routeKey } from '@muster/core/routes/backends';
import { enforcesAccessRules } from '@muster/core/routes/route-settings';
import { backendNameOf, haproxyServerName } from './tables.ts';
import type { BackendServer, BackendTable, BackendTables } from './tables.ts';

type Hosts = Iterable<{ readonly host: string; readonly paths: readonly RoutePath[] }>;

function rulesByBackend(hosts: Hosts): Map<string, RouteAccessRules> {
  return new Map(
    [...hosts].flatMap(({ host, paths }) =>
      paths.map((each) => [backendNameOf(routeKey({ host, path: each.path })), each] as const),
    ),
  );
}

/**
 * Keeps a copy out of a table until HAProxy has loaded its access rules, which takes a reload. A
 * copy that is in the table already stays, so that a change of its rules fails no request.
 * @param before - the last result
 * @param versions - the hosts of each configuration that HAProxy has, or is about to get
 */
export function withoutUnguardedServers(
  tables: BackendTables,
  before: BackendTables,
  versions: readonly Hosts[],
): BackendTables {
  const hasRules = ({ servers, fallback }: BackendTable): boolean =>
    [...servers, fallback].some((server) => server?.rules);
  if (!Object.values(tables).some(hasRules)) return tables;
  const known = versions.map(rulesByBackend);
  const guard = (backend: string, table: BackendTable): BackendTable => {
    const loaded = known.flatMap((rules) => rules.get(backend) ?? []);
    const present = new Set(before[backend]?.servers.map(identityOf));
    const isGuarded = ({ rules }: BackendServer): boolean =>
      rules === undefined ||
      (loaded.length > 0 && loaded.every((each) => enforcesAccessRules(each, rules)));
    const servers = table.servers.filter(
      (each) => present.has(identityOf(each)) || isGuarded(each),
    );
    const { fallback, ...withoutFallback } = table;
    if (servers.length === table.servers.length)
      return fallback === undefined || isGuarded(fallback) ? table : withoutFallback;
    // Requests must not wait for these copies, because waiting requests delay the reload.
    return { ...withoutFallback, servers, holds: servers.length > 0 };
  };
  return Object.fromEntries(
    Object.entries(tables).map(([backend, table]) => [backend, guard(backend, table)]),
  );
}

function identityOf(server: BackendServer): string {
  return `${server.unit} ${haproxyServerName(server)}`;
}

/** Whether a backend that exists in both configurations gets an access rule that it lacks now. */
export function addsAccessRule(present: Hosts, next: Hosts): boolean {
  const loaded = rulesByBackend(present);
  return [...rulesByBackend(next)].some(
    ([backend, rules]) => !enforcesAccessRules(loaded.get(backend) ?? rules, rules),
  );
}
