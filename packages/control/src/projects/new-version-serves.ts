import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ProjectRevision } from '@muster/core/model/project';
import { activeBackends, backendsByRoute, routeKey } from '@muster/core/routes/backends';
import type { RouteBackend } from '@muster/core/routes/backends';
import { groupBy } from '@muster/core/runtime/group-by';
import { isInUnfinishedChange } from '@muster/core/status/failed-change';
import { surgeSourceHash } from '@muster/core/unit-facts/surge-file';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { isSurgeName, withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { RolloutBody } from '@muster/protocol/bodies';

/**
 * Describes the rest of a rollout once all proxies send the new requests of its routes to the new
 * version. Null before that, after a failure, and if the rollout updates no unit with a route.
 */
export function newVersionServing(
  snapshot: ClusterSnapshot,
  revision: ProjectRevision,
  rows: RolloutBody['units'],
): NonNullable<RolloutBody['serving']> | null {
  const routed = rows.flatMap(({ unit, to }) => {
    const hash = to === 'launched' ? revision.units.get(unit)?.hash : undefined;
    const facts = hash === undefined ? null : unitFactsIn(snapshot, unit, hash);
    return facts?.routing.routes === undefined ? [] : { unit, ...facts.requirements };
  });
  const isUpdating = routed.some(({ unit }) => {
    const stored = snapshot.units.get(unit);
    return stored !== undefined && isInUnfinishedChange(snapshot, stored);
  });
  if (!isUpdating || rows.some(({ state }) => state === 'failed')) return null;
  const keys = new Set(routed.flatMap(({ routes = [] }) => routes.map(routeKey)));
  const addresses = [...snapshot.addresses.values()]
    .flatMap((byMachine) => [...byMachine.values()])
    .filter(({ routes = [] }) => routes.some((route) => keys.has(routeKey(route))));
  const backends = backendsByRoute(addresses);
  const isSwitched = [...keys].every((key) => {
    const active = activeBackends(backends.get(key) ?? []);
    return active.length > 0 && active.every((copy) => isUpWithRevision(snapshot, revision, copy));
  });
  const proxies = [...snapshot.proxies.values()].filter(({ hash }) => hash !== null);
  const isConfirmed = proxies.every(({ probedRevision = Infinity }) =>
    addresses.every(({ modRevision }) => modRevision <= probedRevision),
  );
  if (!isSwitched || proxies.length === 0 || !isConfirmed) return null;
  // In a rolling update of several instances, the canary's time has passed before the last one.
  const watchTimes = [...groupBy(routed, ({ unit }) => templateOrName(unit)).values()].map(
    ([{ isBlueGreen, replacement, availability }, ...others]) =>
      isBlueGreen === true || others.length === 0 ? replacement.canaryMs : availability.minReadyMs,
  );
  return {
    units: routed.map(({ unit }) => unit),
    watchMs: Math.max(...watchTimes),
    ...(addresses.some(({ unit }) => isSurgeName(unit)) && { hasSurgeCopies: true }),
  };
}

function isUpWithRevision(
  { states, files }: ClusterSnapshot,
  { units }: ProjectRevision,
  { unit, machine, isUp }: RouteBackend,
): boolean {
  const hash = states.get(unit)?.get(machine)?.hash ?? '';
  const version = isSurgeName(unit) ? surgeSourceHash(files.get(hash)) : hash;
  return isUp && version === units.get(withoutSurgePrefix(unit))?.hash;
}
