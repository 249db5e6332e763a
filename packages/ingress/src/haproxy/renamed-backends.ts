import type { RecordCacheSnapshot } from '@muster/core/interfaces/discovery';
import type { Address } from '@muster/core/model/address';
import type { RouteHost, RoutePath } from '@muster/core/model/route';
import { routeKey } from '@muster/core/routes/backends';
import type { StaticProxyConfig } from './config-file.ts';
import { addressKey, backendNameOf } from './tables.ts';
import type { BackendTable, BackendTables } from './tables.ts';

/**
 * Adds tables for paths that were removed, because HAProxy uses their backends until the reload.
 * Such a backend cannot tell several new paths apart, so a renamed or split path stays with its
 * units. Any other path gets the table of the route that now covers it.
 * @param before - the last result
 */
export function keepServingRemovedPaths(
  tables: BackendTables,
  before: BackendTables,
  loaded: StaticProxyConfig,
  records: { routes: RecordCacheSnapshot<RouteHost>; addresses: RecordCacheSnapshot<Address> },
): BackendTables {
  const { routes, addresses } = records;
  const inherited: Record<string, BackendTable> = {};
  for (const { host, paths } of loaded.hosts) {
    const wanted = routes.records.get(host)?.paths ?? [];
    const backend = ({ path }: RoutePath): string => backendNameOf(routeKey({ host, path }));
    for (const lost of without(paths, wanted)) {
      const old = before[backend(lost)];
      const added = without(wanted, paths);
      const tableOf = (renamed: RoutePath | undefined): BackendTable | undefined =>
        renamed === undefined || (lost.isPlain && !renamed.isPlain)
          ? undefined
          : tables[backend(renamed)];
      const [wider] = wanted
        .filter((each) => covers(each, lost))
        .sort((a, b) => b.path.length - a.path.length);
      const isSplit = added.some((each) => covers(lost, each));
      const successors = added.flatMap((each) => tableOf(each) ?? []);
      const table =
        (old && movedCopies(old, successors)) ??
        (isSplit ? old && remainingCopies(old, addresses) : tableOf(wider));
      if (table !== undefined) inherited[backend(lost)] = table;
    }
  }
  return { ...inherited, ...tables };
}

/** For a renamed path, finds its units in the new tables, preferably with the same port. */
function movedCopies(
  old: BackendTable,
  successors: readonly BackendTable[],
): BackendTable | undefined {
  const units = new Set([...old.servers.map(({ unit }) => unit), ...(old.awaited ?? [])]);
  const ports = new Set(old.servers.map(({ port }) => port));
  const moved = successors
    .map(({ servers }) => servers.filter(({ unit }) => units.has(unit)))
    .filter((servers) => servers.length > 0);
  const servers = moved.find((each) => each.some(({ port }) => ports.has(port))) ?? moved[0];
  if (servers !== undefined) return { servers, holds: true };
  const starting = successors.find(({ awaited }) => awaited?.some((unit) => units.has(unit)));
  return starting && { servers: [], holds: starting.holds, awaited: [...units] };
}

/** Keeps the servers that still have an address record, as a copy cannot stop while listed. */
function remainingCopies(
  old: BackendTable,
  { records }: RecordCacheSnapshot<Address>,
): BackendTable | undefined {
  const present = new Set([...records.values()].map(addressKey));
  const servers = old.servers.filter((server) => present.has(addressKey(server)));
  return servers.length > 0 ? { servers, holds: true } : undefined;
}

function without(paths: readonly RoutePath[], others: readonly RoutePath[]): RoutePath[] {
  const excluded = new Set(others.map(({ path }) => path));
  return paths.filter(({ path }) => !excluded.has(path));
}

function covers(wider: RoutePath, { path }: RoutePath): boolean {
  return wider.path === '/' || path.startsWith(`${wider.path}/`);
}
