import { failureOfNewFile } from '@muster/core';
import type { AddressChange, ClusterSnapshot } from '@muster/core';
import { keptCopiesOf } from '@muster/core/recovery';
import { certificateFinder, hostUses } from '@muster/core/routes';
import type { CertificateCredential, HostUse, RouteHost, RoutePath } from '@muster/core/routes';
import type { AddressContent } from '../model/copy-address.ts';

export interface HostPlan {
  /** The records that change, each with the mod revision that it replaces. */
  readonly writes: readonly RouteHost[];
  /** The stored records that nothing uses. */
  readonly unused: readonly RouteHost[];
}

/** A path in the address of a copy. */
interface CopyPath extends RoutePath {
  readonly isUp: boolean;
}

/**
 * Decides the owner and the paths of each host. Pure.
 * @param routed - has to include each unit that uses a host
 * @param changes - the addresses that are written after this plan
 */
export function planHosts(
  snapshot: ClusterSnapshot,
  routed: ReadonlySet<string>,
  changes: readonly AddressChange[],
): HostPlan {
  const allUses = hostUses(snapshot, routed);
  const allCopies = copyPaths(snapshot, routed, changes);
  // The time decides only which certificate a host has, and not whether it has one.
  const certificateOf = certificateFinder(snapshot.credentials, 0);
  const writes: RouteHost[] = [];
  const unused: RouteHost[] = [];
  for (const host of new Set([...snapshot.routes.keys(), ...allUses.keys()])) {
    if (snapshot.corrupt.some(({ key }) => key.endsWith(`/route/${host}`))) continue;
    const stored = snapshot.routes.get(host);
    const [uses = [], copies = []] = [allUses.get(host), allCopies.get(host)];
    const project = ownerOf(snapshot, stored, uses);
    const wanted = uses.filter((use) => use.project === project && isInForce(snapshot, use));
    const before = stored?.paths ?? [];
    const planned = pathsOf(before, wanted, copies);
    const mayStayPlain = stored?.project === project && !isLoaded(snapshot, certificateOf(host));
    const paths = mayStayPlain ? planned.map((path) => withPlainPast(path, before)) : planned;
    if (stored?.project !== project || JSON.stringify(paths) !== JSON.stringify(stored.paths))
      writes.push({ host, modRevision: 0, ...stored, project, paths });
    else if (uses.length + copies.length === 0) unused.push(stored);
  }
  return { writes, unused };
}

function isLoaded(
  { proxies }: ClusterSnapshot,
  certificate: CertificateCredential | null,
): boolean {
  if (certificate === null) return false;
  return [...proxies.values()].every(
    ({ revision, refused }) =>
      revision >= certificate.modRevision &&
      !refused.some(({ credential }) => credential === certificate.name),
  );
}

/** An owner keeps a host while it uses it. Then the host goes to the owner of its oldest unit. */
function ownerOf(
  { units, corrupt }: ClusterSnapshot,
  stored: RouteHost | undefined,
  uses: readonly HostUse[],
): string | null {
  // A record that cannot be read may be a unit of the owner.
  const isKept = corrupt.length > 0 || uses.some(({ project }) => project === stored?.project);
  if (stored !== undefined && isKept) return stored.project;
  const age = ({ unit }: HostUse): number => units.get(unit)?.createRevision ?? Number.MAX_VALUE;
  const known = uses.filter(({ project }) => project !== undefined);
  return (known.sort((a, b) => age(a) - age(b))[0] ?? stored)?.project ?? null;
}

/** Whether the use is in the file that the unit's copies have, or are going to get. */
function isInForce(snapshot: ClusterSnapshot, { unit: name, source }: HostUse): boolean {
  const unit = snapshot.units.get(name);
  if (unit === undefined || keptCopiesOf(snapshot, name).length > 0) return false;
  if (failureOfNewFile(snapshot, unit) === null) return source === 'unit';
  return source === 'copy' || source === 'rollback';
}

/**
 * A new path takes requests from a shorter one that has copies only when one of its own is up. It then
 * stays while a file or an address has it, so that no other unit gets the requests of a stopped one.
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

/** Turning HTTPS on must not take a path off the air until the host has a certificate. */
function withPlainPast(next: RoutePath, stored: readonly RoutePath[]): RoutePath {
  const before = stored.find(({ path }) => path === next.path);
  const wasPlain = before !== undefined && (before.isPlain || before.wasPlain === true);
  return wasPlain && !next.isPlain ? { ...next, wasPlain } : next;
}

/** Returns path → `isPlain`. If units disagree, HTTPS wins. */
function schemes(paths: readonly RoutePath[]): Map<string, boolean> {
  const byPath = new Map<string, boolean>();
  for (const { path, isPlain } of paths) byPath.set(path, isPlain && byPath.get(path) !== false);
  return byPath;
}

/** Returns host → its paths in the addresses, as these are after the changes. */
function copyPaths(
  { addresses }: ClusterSnapshot,
  routed: ReadonlySet<string>,
  changes: readonly AddressChange[],
): Map<string, CopyPath[]> {
  const changed = new Map(changes.map((change) => [change.unit, change]));
  const byHost = new Map<string, CopyPath[]>();
  for (const name of routed) {
    const { put = [], remove = [] } = changed.get(name) ?? {};
    const after = new Map<string, AddressContent>(addresses.get(name));
    for (const machine of remove) after.delete(machine);
    for (const address of put) after.set(address.machine, address);
    for (const { isUp, routes = [] } of after.values()) {
      for (const { host, path, isPlain } of routes) {
        const paths = byHost.get(host) ?? [];
        paths.push({ path, isPlain, isUp });
        byHost.set(host, paths);
      }
    }
  }
  return byHost;
}
