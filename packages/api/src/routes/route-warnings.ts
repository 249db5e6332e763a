import { shortList } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';
import { certificateFinder, findProxy } from '@muster/core/routes';
import { replacedUnitNames } from './decide-claim.ts';
import type { RoutingChange } from './routing-change.ts';

/** Maps each unit to the reason why its routes will not work as soon as it is up. */
export function routeWarnings(
  snapshot: ClusterSnapshot,
  change: RoutingChange,
): ReadonlyMap<string, string> {
  const warnings = new Map<string, string>();
  const routed = change.units.filter(
    ({ desiredState, facts }) => desiredState === 'launched' && facts.routing.routes,
  );
  if (routed.length === 0) return warnings;
  const unserved = missingProxy(snapshot, change);
  // Any time will do, because it affects only which certificate a host has, not whether it has one.
  const certificateOf = certificateFinder(snapshot.credentials, 0);
  for (const { name, facts } of routed) {
    const secure = (facts.routing.routes ?? []).filter(({ isPlain }) => !isPlain);
    const hosts = [...new Set(secure.map(({ host }) => host))].filter(
      (host) => !certificateOf(host),
    );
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

function missingProxy(snapshot: ClusterSnapshot, change: RoutingChange): string | null {
  const replaced = replacedUnitNames(change);
  const staying = findProxy(
    snapshot,
    [...snapshot.units.keys()].filter((name) => !replaced.has(name)),
  );
  const proxies = [...change.units.filter(({ facts }) => facts.routing.proxy), staying?.unit];
  if (proxies.some((proxy) => proxy?.desiredState === 'launched')) return null;
  const remedy =
    proxies[0] === undefined
      ? 'install haproxy on the entry machines, and start the proxy.service that comes with muster (in /usr/share/muster)'
      : `musterctl start ${proxies[0].name}`;
  return `Route= has no effect while no proxy is launched: ${remedy}`;
}
