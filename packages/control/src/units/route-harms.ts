import { isDeepStrictEqual } from 'node:util';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Route } from '@muster/core/model/route';
import { routeKey } from '@muster/core/routes/backends';
import { hostCredentialName } from '@muster/core/routes/proxy-credentials';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { replacedUnitNames } from '../routes/decide-claim.ts';
import { hostsOf, routesOf } from '../routes/route-warnings.ts';
import type { RouteCheckInput } from '../routes/routing-change.ts';
import type { Harm } from './harms.ts';

/**
 * Finds the routes that would serve a unit under a host without directives, although its earlier
 * host has some. Directives are secret, so any of them may be a password or an access list.
 * @param earlierFiles - the hashes of a unit's earlier files, whose routes only warn
 */
export function lostDirectiveHarms(
  snapshot: ClusterSnapshot,
  change: RouteCheckInput,
  earlierFiles: (unit: string) => string[] = () => [],
): Harm[] {
  const isGuarded = ({ host }: Route): boolean => hasDirectives(snapshot, host);
  const serves = ({ redirectTo }: Route): boolean => redirectTo === undefined;
  const routesIn = (name: string, hash = ''): Route[] =>
    (unitFactsIn(snapshot, name, hash).routing.routes ?? []).filter(serves);
  const storedRoutes = (name: string): Route[] => routesIn(name, snapshot.units.get(name)?.hash);
  const before = [...replacedUnitNames(change)].flatMap(storedRoutes);
  const kept = new Set(
    change.units.flatMap(routesOf).filter(serves).filter(isGuarded).map(routeKey),
  );
  const lost = before.filter((route) => isGuarded(route) && !kept.has(routeKey(route)));
  const known = new Set(before.map(routeKey));

  return change.units.flatMap((unit) => {
    const own = storedRoutes(unit.name);
    // A new unit may be the renamed owner of any lost route. A unit that is open already may add hosts.
    const earlier =
      own.length === 0 || !own.every(isGuarded)
        ? lost.find((route) => own.length === 0 || hostsOf(own).includes(route.host))
        : own[0];
    if (earlier === undefined || parseUnitName(unit.name).isTemplate) return [];
    const added = routesOf(unit)
      .filter((route) => serves(route) && !isGuarded(route) && !known.has(routeKey(route)))
      .filter((route) => !decidesAccess(route, earlier));
    const past = earlierFiles(unit.name).flatMap((hash) => routesIn(unit.name, hash));
    const novel = added.find((route) => !past.some((each) => hasSameAccess(each, route)));
    const open = novel ?? added[0];
    if (open === undefined) return [];
    const [old, wanted] = [earlier, open].map(({ host }) => hostCredentialName('directives', host));
    return {
      unit: unit.name,
      message: `${old} does not apply to ${open.host}, so a password or access list in it would not either: set the secret ${wanted} first`,
      consent: open.allow === undefined ? 'RouteAllow=0.0.0.0/0 ::/0' : null,
      isDeployed: novel === undefined,
    };
  });
}

/** Whether a route admits everyone on purpose, or has a new rule in place of the directives. */
function decidesAccess(route: Route, earlier: Route): boolean {
  const isPublic = route.allow?.some((list) => list.split(' ').includes('0.0.0.0/0')) === true;
  return isPublic || (['auth', 'allow'] as const).some((rule) => route[rule] && !earlier[rule]);
}

function hasSameAccess(a: Route, b: Route): boolean {
  return routeKey(a) === routeKey(b) && isDeepStrictEqual([a.auth, a.allow], [b.auth, b.allow]);
}

function hasDirectives({ credentials }: ClusterSnapshot, host: string): boolean {
  return credentials.has(hostCredentialName('directives', host));
}
