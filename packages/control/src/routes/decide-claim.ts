import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { RouteClaimWrite } from '@muster/core/model/route';
import {
  dueUnitWrites,
  isRolledOut,
  currentProjectRevision,
} from '@muster/core/projects/pending-writes';
import { routeKey } from '@muster/core/routes/backends';
import { routeHostRefs } from '@muster/core/routes/host-references';
import type { RouteHostRef } from '@muster/core/routes/host-references';
import { findProxyUnit, haproxyMismatch } from '@muster/core/routes/proxy-unit';
import { keptCopiesOf } from '@muster/core/status/kept-copies';
import { firstFewSentences } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { isSurgeName, withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import { parseUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import { machinesForGlobalUnit } from '../render/global-machines.ts';
import { hasRouteOrProxyUnit, routeCheckInputOfRevision } from './routing-change.ts';
import type { RouteCheckInput, PendingUnitWrite } from './routing-change.ts';

const maxRoutes = 2000;
const maxIngressMachines = 20;

interface ClaimDecision extends Pick<RouteClaimWrite, 'owners'> {
  /** One sentence for each reason why the change must not be stored. */
  readonly refusals: readonly string[];
}

/**
 * Decides whether units may have their routes or be the proxy. Only what a change adds is refused,
 * so that a cluster that already breaks a rule can still be deployed to and corrected.
 */
export function decideRouteHostClaim(
  snapshot: ClusterSnapshot,
  change: RouteCheckInput,
): ClaimDecision {
  if (!hasRouteOrProxyUnit(change)) return { owners: new Map(), refusals: [] };
  const coming = unitsOfRollouts(snapshot, change.project);
  const uses = [...[...routeHostRefs(snapshot).values()].flat(), ...coming.flatMap(usesOf)];
  const owned = ownedUses(snapshot, uses, coming, change);
  const { owners, refusals } = decideHosts(snapshot, change, owned);
  const reasons = [
    ...refusals,
    secondProxy(snapshot, change, coming),
    tooManyRoutes(uses, change),
    contradictoryRedirect(uses, change),
    ...change.units.map((unit) => tooManyEntries(snapshot, unit)),
  ];
  return { owners, refusals: reasons.filter((reason) => reason !== null) };
}

/** Returns the units that the leader still has to write, with instances that no revision lists. */
function unitsOfRollouts(
  snapshot: ClusterSnapshot,
  except: string | undefined,
): PendingUnitWrite[] {
  return [...snapshot.projects.values()].flatMap((project) => {
    const revision = currentProjectRevision(snapshot, project);
    if (revision === null || project.name === except || isRolledOut(project)) return [];
    const { due } = dueUnitWrites(snapshot, project, revision);
    return routeCheckInputOfRevision({ project, wanted: snapshot, due, destroyed: [] }).units;
  });
}

function usesOf({ name: unit, project, facts }: PendingUnitWrite): RouteHostRef[] {
  return (facts.routing.routes ?? []).map((route) => ({ ...route, unit, project, source: 'unit' }));
}

/** Maps each route host to the uses that own it. An adopted unit's uses go to its new project. */
function ownedUses(
  snapshot: ClusterSnapshot,
  uses: readonly RouteHostRef[],
  coming: readonly PendingUnitWrite[],
  change: RouteCheckInput,
): Map<string, RouteHostRef[]> {
  const next = new Map([...coming, ...change.units].map(({ name, project }) => [name, project]));
  const ownerOf = (use: RouteHostRef): RouteHostRef['project'] => {
    const { host, project, source } = use;
    const unit = withoutSurgePrefix(use.unit);
    const stored = snapshot.units.get(unit);
    if (stored === undefined && project !== undefined) return project;
    const owner = next.has(unit) ? next.get(unit) : stored && (stored.project?.name ?? null);
    // Ignore a revision's entry for a unit that another project has adopted.
    if (source === 'revision' && owner !== project) return undefined;
    if (owner !== undefined) return owner;
    // A destroyed unit's copy is about to end and owns nothing, unless it is kept since a restore.
    return keptCopiesOf(snapshot, unit).length > 0 ? snapshot.routes.get(host)?.project : undefined;
  };
  const byHost = new Map<string, RouteHostRef[]>();
  for (const use of uses) {
    const [project, known] = [ownerOf(use), byHost.get(use.host) ?? []];
    // One use for each owner is enough.
    if (project !== undefined && !known.some((each) => each.project === project))
      byHost.set(use.host, [...known, { ...use, project }]);
  }
  return byHost;
}

function decideHosts(
  snapshot: ClusterSnapshot,
  { units }: RouteCheckInput,
  owned: ReadonlyMap<string, readonly RouteHostRef[]>,
): ClaimDecision {
  const owners = new Map<string, string | null>();
  const taken = new Map(owned);
  const refusals = new Map<string, string>();
  for (const use of units.flatMap(usesOf)) {
    const { unit, host, project = null } = use;
    const rival = taken.get(host)?.find((each) => each.project !== project);
    if (rival === undefined) {
      // The record of an unused host is written too, because the leader may be about to remove it.
      if (!owned.has(host) || snapshot.routes.get(host)?.project !== project)
        owners.set(host, project);
      if (!taken.has(host)) taken.set(host, [use]);
    } else if (!refusals.has(host) && !isStored(snapshot, use))
      refusals.set(host, `${unit} cannot have a route for ${host}, which ${belongsTo(rival)}`);
  }
  return { owners, refusals: firstFewSentences([...refusals.values()], (each) => each) };
}

function isStored(snapshot: ClusterSnapshot, { unit, host, project }: RouteHostRef): boolean {
  const stored = snapshot.units.get(unit);
  if (stored === undefined || (stored.project?.name ?? null) !== project) return false;
  const { routes = [] } = unitFactsIn(snapshot, unit, stored.hash).routing;
  return routes.some((route) => route.host === host);
}

function belongsTo({ project, unit, source }: RouteHostRef): string {
  const owner = project === null ? 'the units outside of projects' : `project ${project}`;
  if (source === 'copy' || source === 'rollback')
    return `belongs to ${owner} while ${unit} may run with an earlier file: wait until its change is complete, or destroy it`;
  return `belongs to ${owner} (${unit}): remove its routes there first, or put all its units into one project`;
}

/** Refuses a second proxy. A rename is safe: the old unit keeps its ports until it ends. */
function secondProxy(
  snapshot: ClusterSnapshot,
  change: RouteCheckInput,
  coming: readonly PendingUnitWrite[],
): string | null {
  const proxiesIn = (units: readonly Pick<PendingUnitWrite, 'name' | 'facts'>[]): string[] =>
    units
      .filter(({ name, facts }) => facts.routing.proxy && !parseUnitName(name).isTemplate)
      .map(({ name }) => name);
  const wanted = proxiesIn(change.units);
  const added = wanted.findLast((name) => findProxyUnit(snapshot, [name]) === null);
  if (added === undefined) return null;
  const stored = [...snapshot.units.values()].map(({ name, hash }) => {
    return { name, facts: unitFactsIn(snapshot, name, hash) };
  });
  const replaced = replacedUnitNames(change);
  const staying = proxiesIn([...stored, ...coming]).filter((name) => !replaced.has(name));
  const other = [...staying, ...wanted].find((name) => name !== added);
  if (other === undefined) return null;
  const remedy = wanted.includes(other)
    ? 'keep one of them'
    : `change that unit, or destroy it first (in its project, apply --prune renames it)`;
  return `${added} has Proxy=, but a cluster has one proxy, and that is ${other}: ${remedy}`;
}

export function replacedUnitNames({ units, destroyed }: RouteCheckInput): ReadonlySet<string> {
  return new Set([...units.map(({ name }) => name), ...destroyed]);
}

function tooManyRoutes(uses: readonly RouteHostRef[], change: RouteCheckInput): string | null {
  const count = (some: readonly RouteHostRef[]): number => new Set(some.map(routeKey)).size;
  const replaced = replacedUnitNames(change);
  const before = uses.filter(({ source }) => source === 'unit' || source === 'template');
  const staying = before.filter(({ unit }) => !replaced.has(unit));
  const after = count([...staying, ...change.units.flatMap(usesOf)]);
  if (after <= Math.max(maxRoutes, count(before))) return null;
  return `the cluster would have ${after} routes, and its limit is ${maxRoutes}: remove some lines Route=, or destroy units that are not needed`;
}

/** Refuses a host that one unit redirects and another serves, or redirects elsewhere. */
function contradictoryRedirect(
  uses: readonly RouteHostRef[],
  change: RouteCheckInput,
): string | null {
  const replaced = replacedUnitNames(change);
  const added = change.units.flatMap(usesOf);
  const staying = uses.filter(
    ({ source, unit }) => source === 'unit' && !replaced.has(unit) && !isSurgeName(unit),
  );
  const byRoute = Map.groupBy([...added, ...staying], routeKey);
  for (const use of added) {
    const other = byRoute
      .get(routeKey(use))
      ?.find(
        ({ unit, redirectTo }) =>
          redirectTo !== use.redirectTo && templateOrName(unit) !== templateOrName(use.unit),
      );
    if (other !== undefined)
      return `${use.unit} and ${other.unit} disagree on whether and where ${use.host} is redirected: remove it from Route= or RouteRedirectFrom= in one of them`;
  }
  return null;
}

function tooManyEntries(snapshot: ClusterSnapshot, unit: PendingUnitWrite): string | null {
  const { name, desiredState, facts } = unit;
  if (facts.routing.proxy === undefined || desiredState !== 'launched') return null;
  const { length } = [...machinesForGlobalUnit(facts.requirements, snapshot)].filter(
    ({ haproxy }) => haproxyMismatch(facts.routing, haproxy) === null,
  );
  const present = findProxyUnit(snapshot, [name])?.ingressMachines.length ?? 0;
  if (length <= Math.max(maxIngressMachines, present)) return null;
  return `${name} would run on ${length} machines, and a proxy can have ${maxIngressMachines}: choose its machines with MachineMetadata=`;
}
