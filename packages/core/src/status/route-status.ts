import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { autoPort } from '../model/route.ts';
import type { RouteHost, RoutePath } from '../model/route.ts';
import { isRestorePending } from '../recovery/restore.ts';
import { backendsByRoute, routeKey, activeBackends } from '../routes/backends.ts';
import type { RouteBackend } from '../routes/backends.ts';
import { routeHostRefsOf } from '../routes/host-references.ts';
import { certificateFinder } from '../routes/proxy-credentials.ts';
import type { CertificateCredential } from '../routes/proxy-credentials.ts';
import { findProxyUnit } from '../routes/proxy-unit.ts';
import type { IngressProxyUnit } from '../routes/proxy-unit.ts';
import { routePasswordCredentials } from '../routes/route-settings.ts';
import { shortList } from '../text/first-few.ts';
import { templateOrName } from '../unit-file/unit-name.ts';
import { certificateStatus } from './certificate-status.ts';
import type { CertificateStatus } from './certificate-status.ts';
import { proxyStatus } from './proxy-status.ts';
import type { ProxyStatus } from './proxy-status.ts';

export interface RouteStatus
  extends
    Pick<RoutePath, 'path' | 'isPlain' | 'auth' | 'allow' | 'redirectTo'>,
    Pick<RouteHost, 'host' | 'project'> {
  /** The route as written in `Route=`, without the port. */
  readonly name: string;
  /** The units that serve the route. Instances are listed as their template. */
  readonly units: readonly string[];
  readonly up: number;
  /** The number of the route's copies, plus its launched units that are not placed yet. */
  readonly wanted: number;
  readonly copies: readonly (Pick<RouteBackend, 'unit' | 'machine' | 'isUp'> & {
    readonly address: string;
    readonly port: number | null;
    readonly getsRequests: boolean;
  })[];
  /** The ingress machines whose proxy is up, and has loaded the host and its certificate. */
  readonly servedBy: readonly string[];
  /** The proxies on which its `RouteReuse=all` acts like `yes`. Absent if there are none. */
  readonly untestedProxies?: readonly { readonly machine: string; readonly version: string }[];
  /** Null if the route is plain HTTP. */
  readonly certificate: CertificateStatus | null;
}

export interface RoutesStatus {
  readonly routes: readonly RouteStatus[];
  readonly proxyUnit: string | null;
  /** The certificate issuer, as in `Routing.proxy`. Absent if there is no proxy unit. */
  readonly certificates?: string;
  /** One for each ingress machine. */
  readonly proxies: readonly ProxyStatus[];
  /** Explains why there is no ingress machine, and how to fix that. Null if there is one. */
  readonly note: string | null;
}

/**
 * Computes the status of all routes and proxies, for the API, the causes and the metrics.
 * @param now - in ms since the epoch
 */
export function routesStatus(snapshot: ClusterSnapshot, now: number): RoutesStatus {
  const names = candidatesIn(snapshot);
  const proxy = findProxyUnit(snapshot, names);
  const proxies =
    proxy?.ingressMachines.map((id) => proxyStatus(snapshot, proxy.unit.name, id)) ?? [];
  const refs = names.flatMap((name) => routeHostRefsOf(snapshot, name));
  const stored = refs.filter(({ source }) => source === 'unit');
  const uses = Map.groupBy(stored, routeKey);
  const addresses = [...snapshot.addresses.values()].flatMap((of) => [...of.values()]);
  const copies = backendsByRoute(addresses);
  const findCertificate = certificateFinder(snapshot.credentials, now);
  const circumstances = { now, whyNoOrder: whyNoOrder(snapshot, proxies) };
  const records = [...snapshot.routes.values()].sort((a, b) => (a.host < b.host ? -1 : 1));
  const untestedProxies = proxies.flatMap(({ machine }) => {
    const version = snapshot.proxies.get(machine)?.untestedVersion;
    return version === undefined ? [] : { machine, version };
  });
  const routes = records.flatMap((record) =>
    record.paths.map(({ path, isPlain, auth, allow, redirectTo, hasPostReuse }): RouteStatus => {
      const { host, project } = record;
      const key = routeKey({ host, path });
      const found = isPlain ? null : findCertificate(host);
      return {
        name: `${isPlain ? 'http://' : ''}${path === '/' ? host : key}`,
        host,
        path,
        isPlain,
        ...(auth && { auth }),
        ...(allow && { allow }),
        ...(redirectTo !== undefined && { redirectTo }),
        ...(hasPostReuse && untestedProxies.length > 0 && { untestedProxies }),
        project,
        ...countCopies(snapshot, uses.get(key) ?? [], copies.get(key) ?? []),
        servedBy: proxies
          .filter((each) => hasLoaded(snapshot, each, record, found))
          .map(({ machine }) => machine),
        certificate: isPlain ? null : certificateStatus(record, found, circumstances),
      };
    }),
  );
  return {
    routes,
    proxyUnit: proxy?.unit.name ?? null,
    ...(proxy && { certificates: proxy.certificates }),
    proxies: proxies.map((each) => withLag(each, routes)),
    note: proxies.length === 0 ? whyNoEntry(proxy) : null,
  };
}

/** Returns the units that may have routes or be the proxy. A shared file is scanned only once. */
function candidatesIn({ files, units }: ClusterSnapshot): string[] {
  const hashes = new Set(
    [...files].flatMap(([hash, file]) => (/^(?:Route|Proxy)=/m.test(file) ? hash : [])),
  );
  return [...units.values()].filter(({ hash }) => hashes.has(hash)).map(({ name }) => name);
}

function countCopies(
  { units }: ClusterSnapshot,
  uses: readonly { readonly unit: string }[],
  copies: readonly RouteBackend[],
): Pick<RouteStatus, 'units' | 'up' | 'wanted' | 'copies'> {
  const placed = new Set(copies.map(({ unit }) => unit));
  const all = [...new Set([...placed, ...uses.map(({ unit }) => unit)])];
  const unplaced = all.filter(
    (unit) => !placed.has(unit) && units.get(unit)?.desiredState === 'launched',
  );
  const table = new Set(activeBackends(copies));
  return {
    units: [...new Set(all.map(templateOrName))].sort(),
    up: copies.filter(({ isUp }) => isUp).length,
    wanted: copies.length + unplaced.length,
    copies: copies
      .toSorted((a, b) => (`${a.unit} ${a.machine}` < `${b.unit} ${b.machine}` ? -1 : 1))
      .map((copy) => ({
        unit: copy.unit,
        machine: copy.machine,
        address: copy.ip,
        port: copy.port === autoPort ? null : copy.port,
        isUp: copy.isUp,
        getsRequests: table.has(copy),
      })),
  };
}

function hasLoaded(
  { proxies, credentials }: ClusterSnapshot,
  { machine, state, refused }: ProxyStatus,
  record: RouteHost,
  certificate: CertificateCredential | null,
): boolean {
  const passwords = routePasswordCredentials([record]).map((name) => credentials.get(name));
  const needed = Math.max(
    ...[record, certificate, ...passwords].map((each) => each?.modRevision ?? 0),
  );
  return (
    state === 'up' &&
    (proxies.get(machine)?.revision ?? 0) >= needed &&
    !refused.some(({ credential }) => credential === certificate?.name)
  );
}

/** Adds a note to a proxy that lags for no known reason, which is normal before each reload. */
function withLag(proxy: ProxyStatus, routes: readonly RouteStatus[]): ProxyStatus {
  const lacked = routes.filter(({ servedBy }) => !servedBy.includes(proxy.machine));
  if (lacked.length === 0 || proxy.notes.length > 0) return proxy;
  const hosts = shortList([...new Set(lacked.map(({ host }) => host))]);
  const note = `The proxy on ${proxy.machine} has not yet loaded the last change of ${hosts}.`;
  return { ...proxy, notes: [note] };
}

function whyNoEntry(proxy: IngressProxyUnit | null): string {
  if (proxy === null)
    return 'The cluster has no proxy. Start a unit with Proxy=haproxy, such as /usr/share/muster/proxy.service.';
  const { name, desiredState } = proxy.unit;
  return desiredState === 'launched'
    ? `No machine runs the proxy. See why: musterctl explain ${name}`
    : `The proxy is stopped. Start it: musterctl start ${name}`;
}

function whyNoOrder(snapshot: ClusterSnapshot, proxies: readonly ProxyStatus[]): string {
  if (isRestorePending(snapshot.restore))
    return 'None is ordered during the pause after a restore.';
  if (snapshot.leader === null) return 'There is no leader to order one.';
  const present = proxies.filter(({ state }) => state !== 'absent').map(({ machine }) => machine);
  if (present.length === 0) return 'The order waits for a proxy.';
  const { acme } = snapshot;
  const late = present.filter((id) => snapshot.proxies.get(id)?.thumbprint !== acme?.thumbprint);
  return acme !== null && late.length > 0
    ? `The order waits until the proxy on ${shortList(late)} can answer the CA.`
    : 'The leader has not asked the CA yet.';
}
