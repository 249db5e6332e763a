import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitAddressesWrite } from '@muster/core/interfaces/leadership';
import { defaultRouteTimeoutMs, wildcardOfHost } from '@muster/core/model/route';
import type { RouteHost, RoutePath } from '@muster/core/model/route';
import { routeHostRefs } from '@muster/core/routes/host-references';
import type { RouteHostRef } from '@muster/core/routes/host-references';
import { certificateFinder } from '@muster/core/routes/proxy-credentials';
import type { CertificateCredential } from '@muster/core/routes/proxy-credentials';
import { strictestAccessRules } from '@muster/core/routes/route-settings';
import { failureBlockingNewFile } from '@muster/core/status/failed-change';
import { keptCopiesOf } from '@muster/core/status/kept-copies';
import type { CopyAddressFields } from '../model/copy-address.ts';

interface HostPlan {
  /** The records that change, each with the mod revision that it replaces. */
  readonly writes: readonly RouteHost[];
  /** The stored records that nothing uses. */
  readonly unused: readonly RouteHost[];
}

/** A route path that a copy's address publishes, and whether that copy is up. */
interface CopyPath extends RoutePath {
  readonly isUp: boolean;
}

/**
 * Decides the owning project and the paths of each host name in `Route=`. Pure.
 * @param routed - has to include each unit that has a route
 * @param changes - the addresses that are written after this plan
 */
export function planRouteHostOwners(
  snapshot: ClusterSnapshot,
  routed: ReadonlySet<string>,
  changes: readonly UnitAddressesWrite[],
): HostPlan {
  const allUses = routeHostRefs(snapshot, routed);
  const allCopies = copyPaths(snapshot, routed, changes);
  // Any time will do: it affects which certificate a host gets, but not whether it has one.
  const certificateOf = certificateFinder(snapshot.credentials, 0);
  const reserved = reservedBelowWildcards(snapshot, allUses);
  const writes: RouteHost[] = [];
  const unused: RouteHost[] = [];
  for (const host of new Set([...snapshot.routes.keys(), ...allUses.keys(), ...reserved.keys()])) {
    if (snapshot.corrupt.some(({ key }) => key.endsWith(`/route/${host}`))) continue;
    const stored = snapshot.routes.get(host);
    const [uses = [], copies = []] = [allUses.get(host), allCopies.get(host)];
    const project = (uses.length === 0 && reserved.get(host)) || ownerOf(snapshot, stored, uses);
    const wanted = uses.filter((use) => use.project === project && isInForce(snapshot, use));
    const before = stored?.paths ?? [];
    const planned = pathsOf(before, wanted, copies);
    const mayStayPlain = stored?.project === project && !isLoaded(snapshot, certificateOf(host));
    const paths = planned
      .map((path) => (mayStayPlain ? withPlainPast(path, before) : path))
      .map((path) => withSettings(path, wanted, copies));
    if (stored?.project !== project || JSON.stringify(paths) !== JSON.stringify(stored.paths))
      writes.push({ host, modRevision: 0, ...stored, project, paths });
    else if (uses.length + copies.length === 0 && !reserved.has(host)) unused.push(stored);
  }
  return { writes, unused };
}

/**
 * Maps the hosts in projects' limits that a wildcard route covers to their projects. Each gets a
 * record even without a route, because the proxies keep only hosts with records from a wildcard.
 */
function reservedBelowWildcards(
  { limits }: ClusterSnapshot,
  uses: ReadonlyMap<string, unknown>,
): Map<string, string> {
  const all = [...limits.values()].flatMap(({ project, hosts }) =>
    hosts.map((host) => [host, project] as const),
  );
  return new Map(all.filter(([host]) => uses.has(wildcardOfHost(host))));
}

function isLoaded(
  { proxies }: ClusterSnapshot,
  certificate: CertificateCredential | null,
): boolean {
  if (certificate === null || certificate.certificate.isTemporary) return false;
  return [...proxies.values()].every(
    ({ revision, refused }) =>
      revision >= certificate.modRevision &&
      !refused.some(({ credential }) => credential === certificate.name),
  );
}

/** A project keeps a host while it uses it. Then the project with the oldest unit gets it. */
function ownerOf(
  { units, corrupt }: ClusterSnapshot,
  stored: RouteHost | undefined,
  uses: readonly RouteHostRef[],
): string | null {
  // An unreadable record may be a unit of the current owner, so keep the owner then.
  const isKept = corrupt.length > 0 || uses.some(({ project }) => project === stored?.project);
  if (stored !== undefined && isKept) return stored.project;
  const age = ({ unit }: RouteHostRef): number =>
    units.get(unit)?.createRevision ?? Number.MAX_VALUE;
  const known = uses.filter(({ project }) => project !== undefined);
  return (known.sort((a, b) => age(a) - age(b))[0] ?? stored)?.project ?? null;
}

/** Whether the route comes from the file that the unit's copies have, or are going to get. */
function isInForce(snapshot: ClusterSnapshot, { unit: name, source }: RouteHostRef): boolean {
  const unit = snapshot.units.get(name);
  if (unit === undefined || keptCopiesOf(snapshot, name).length > 0) return false;
  if (failureBlockingNewFile(snapshot, unit) === null) return source === 'unit';
  return source === 'copy' || source === 'rollback';
}

/**
 * Chooses a host's paths. A new path takes over from a served prefix only once it has a copy up. It
 * stays while a file or address has it, so that no other unit gets a stopped unit's requests.
 */
function pathsOf(
  stored: readonly RoutePath[],
  wanted: readonly RoutePath[],
  copies: readonly CopyPath[],
): RoutePath[] {
  const listed = new Set(stored.map(({ path }) => path));
  const served = [...new Set(copies.map(({ path }) => path))].filter((path) => listed.has(path));
  const up = new Set(copies.filter(({ isUp }) => isUp).map(({ path }) => path));
  const isCovered = (path: string): boolean =>
    served.some((shorter) => shorter === '/' || path.startsWith(`${shorter}/`));
  return [...new Map([...schemes(copies), ...schemes(wanted)])]
    .filter(([path]) => listed.has(path) || up.has(path) || !isCovered(path))
    .map(([path, isPlain]) => ({ path, isPlain }))
    .sort((a, b) => (a.path < b.path ? -1 : 1));
}

/**
 * Adds the settings of a path. The access rules of all files and copies count, so that no version
 * is served without its own. Only the files decide on a redirect, or two hosts could form a loop.
 * The fields have the order of the stored record, with which they are compared as JSON.
 */
function withSettings(
  route: RoutePath,
  wanted: readonly RoutePath[],
  copies: readonly RoutePath[],
): RoutePath {
  const inFiles = wanted.filter(({ path }) => path === route.path);
  const all = [...inFiles, ...copies.filter(({ path }) => path === route.path)];
  const targets = (inFiles.length > 0 ? inFiles : all).map(({ redirectTo = '' }) => redirectTo);
  const [redirectTo = ''] = targets.sort();
  const timeoutMs = Math.max(
    ...new Set(all.map((each) => each.timeoutMs ?? defaultRouteTimeoutMs)),
  );
  return {
    ...route,
    ...strictestAccessRules(all),
    ...(redirectTo !== '' && { redirectTo }),
    ...(all.some(({ hasAffinity }) => hasAffinity) && { hasAffinity: true as const }),
    ...(timeoutMs !== defaultRouteTimeoutMs && { timeoutMs }),
    ...(all.some(({ hasReuse }) => hasReuse) && { hasReuse: true as const }),
    ...(all.some(({ hasPostReuse }) => hasPostReuse) && { hasPostReuse: true as const }),
    ...(all.some(({ isNeverRepeated }) => isNeverRepeated) && { isNeverRepeated: true as const }),
  };
}

/** Keeps plain HTTP for a path that switches to HTTPS, until the host has a trusted certificate. */
function withPlainPast(next: RoutePath, stored: readonly RoutePath[]): RoutePath {
  const before = stored.find(({ path }) => path === next.path);
  const wasPlain = before !== undefined && (before.isPlain || before.wasPlain === true);
  return wasPlain && !next.isPlain ? { ...next, wasPlain } : next;
}

/** Maps each path to whether it is plain HTTP. If units disagree, HTTPS wins. */
function schemes(paths: readonly RoutePath[]): Map<string, boolean> {
  const byPath = new Map<string, boolean>();
  for (const { path, isPlain } of paths) byPath.set(path, isPlain && byPath.get(path) !== false);
  return byPath;
}

/** Returns the paths that the addresses publish for each host, once the changes are applied. */
function copyPaths(
  { addresses }: ClusterSnapshot,
  routed: ReadonlySet<string>,
  changes: readonly UnitAddressesWrite[],
): Map<string, CopyPath[]> {
  const changed = new Map(changes.map((change) => [change.unit, change]));
  const byHost = new Map<string, CopyPath[]>();
  for (const name of routed) {
    const { put = [], remove = [] } = changed.get(name) ?? {};
    const after = new Map<string, CopyAddressFields>(addresses.get(name));
    for (const machine of remove) after.delete(machine);
    for (const address of put) after.set(address.machine, address);
    for (const { isUp, routes = [] } of after.values()) {
      for (const route of routes)
        byHost.getOrInsertComputed(route.host, () => []).push({ ...route, isUp });
    }
  }
  return byHost;
}
