import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Route } from '@muster/core/model/route';
import { routeKey } from '@muster/core/routes/backends';
import { certificateFinder } from '@muster/core/routes/proxy-credentials';
import { findProxyUnit } from '@muster/core/routes/proxy-unit';
import { shortList } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { isSurgeName } from '@muster/core/unit-file/surge-name';
import { replacedUnitNames } from './decide-claim.ts';
import type { RouteCheckInput, PendingUnitWrite } from './routing-change.ts';

/** Maps each unit to the reason why its routes will not work as soon as it is up. */
export function routeWarnings(
  snapshot: ClusterSnapshot,
  change: RouteCheckInput,
): ReadonlyMap<string, string> {
  const warnings = new Map<string, string>();
  const routed = change.units.filter(
    ({ desiredState, facts }) => desiredState === 'launched' && facts.routing.routes,
  );
  if (routed.length === 0) return warnings;
  const unserved = missingProxy(snapshot, change);
  // Any time will do, because it affects only which certificate a host has, not whether it has one.
  const certificateOf = certificateFinder(snapshot.credentials, 0);
  const lacksCertificate = (host: string): boolean => {
    const found = certificateOf(host);
    return found === null || found.certificate.isTemporary === true;
  };
  for (const { name, facts } of routed) {
    const secure = (facts.routing.routes ?? []).filter(({ isPlain }) => !isPlain);
    const hosts = hostsOf(secure).filter(lacksCertificate);
    const subject = hosts.length > 1 ? `each of ${shortList(hosts)}` : hosts[0];
    if (unserved !== null) warnings.set(name, unserved);
    else if (subject !== undefined)
      warnings.set(
        name,
        `${subject} is served with HTTPS once it has a certificate; see musterctl routes`,
      );
  }
  return warnings;
}

function missingProxy(snapshot: ClusterSnapshot, change: RouteCheckInput): string | null {
  const replaced = replacedUnitNames(change);
  const names = [...snapshot.units.keys()].filter((name) => !replaced.has(name));
  const staying = findProxyUnit(snapshot, names);
  const proxies = [...change.units.filter(({ facts }) => facts.routing.proxy), staying?.unit];
  if (proxies.some((proxy) => proxy?.desiredState === 'launched')) return null;
  const remedy =
    proxies[0] === undefined
      ? 'install haproxy on the machines that should take requests, and start the proxy.service that comes with muster (in /usr/share/muster)'
      : `musterctl start ${proxies[0].name}`;
  return `Route= has no effect while no proxy is launched: ${remedy}`;
}

/** Warns, by unit, of the routes, the proxy and the access rules that a change removes. */
export function lostRouteWarnings(
  snapshot: ClusterSnapshot,
  change: RouteCheckInput,
): ReadonlyMap<string, readonly string[]> {
  const stored = (name: string): PendingUnitWrite[] => {
    const unit = snapshot.units.get(name);
    if (unit?.desiredState !== 'launched' || isSurgeName(name)) return [];
    const facts = unitFactsIn(snapshot, name, unit.hash);
    return [{ name, project: unit.project?.name ?? null, desiredState: 'launched', facts }];
  };
  const changed = replacedUnitNames(change);
  const before = [...changed]
    .flatMap(stored)
    .filter(({ facts: { routing } }) => (routing.routes ?? routing.proxy) !== undefined);
  if (before.length === 0) return new Map();
  const after = [
    ...[...snapshot.units.keys()].filter((name) => !changed.has(name)).flatMap(stored),
    ...change.units.filter(({ desiredState }) => desiredState === 'launched'),
  ];
  const served = Map.groupBy(after.flatMap(routesOf), routeKey);
  const hasProxy = after.some(({ facts }) => facts.routing.proxy);
  const warningsOf = (unit: PendingUnitWrite): string[] => {
    const lost = routesOf(unit).filter((route) => !served.has(routeKey(route)));
    const orphans = unit.facts.routing.proxy && !hasProxy ? hostsWithOwners(after) : [];
    return [
      lost.length > 0 && `no unit serves ${shortList(lost.map(nameOf))} any more`,
      ...lostRuleWarnings(routesOf(unit), served),
      orphans.length > 0 && `no proxy is left to serve ${shortList(orphans)}`,
    ].filter((warning) => warning !== false);
  };
  return new Map(before.map((unit) => [unit.name, warningsOf(unit)]));
}

/** @param served - the routes after the change, by `routeKey` */
function lostRuleWarnings(
  before: readonly Route[],
  served: ReadonlyMap<string, readonly Route[]>,
): string[] {
  const options = [
    ['auth', 'RouteAuth='],
    ['allow', 'RouteAllow='],
  ] as const;
  return options.flatMap(([rule, option]) => {
    const opened = before.filter(
      (route) => route[rule] && served.get(routeKey(route))?.every((next) => !next[rule]),
    );
    return opened.length === 0 ? [] : `${shortList(opened.map(nameOf))} loses its ${option}`;
  });
}

export function routesOf({ facts }: PendingUnitWrite): readonly Route[] {
  return facts.routing.routes ?? [];
}

export function hostsOf(routes: readonly Route[]): string[] {
  return [...new Set(routes.map(({ host }) => host))];
}

function nameOf({ host, path }: Route): string {
  return path === '/' ? host : host + path;
}

function hostsWithOwners(units: readonly PendingUnitWrite[]): string[] {
  const named = units.flatMap((unit) =>
    hostsOf(routesOf(unit)).map((host) =>
      unit.project === null ? host : `${host} of project ${unit.project}`,
    ),
  );
  return [...new Set(named)].sort();
}
