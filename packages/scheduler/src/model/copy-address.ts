import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Address } from '@muster/core/model/address';
import type { Assignment } from '@muster/core/model/assignment';
import { autoPort } from '@muster/core/model/route';
import type { UnitState } from '@muster/core/model/unit-state';
import { reachablePorts } from '@muster/core/options/network-name';
import { routeKey } from '@muster/core/routes/backends';
import { isDown } from '@muster/core/status/activity';
import { isServing, hasBecomeUnhealthy } from '@muster/core/status/condition';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { reportedState } from '../hosts/unit-status.ts';
import type { Model } from './model.ts';
import { assignedSpecOn } from './rolling-units.ts';

export type CopyAddressFields = Omit<Address, 'modRevision'>;

/** The ports and routes that a unit file publishes. A port may still be `autoPort`. */
type Offer = Pick<Address, 'ports' | 'routes'>;

/** Computes a copy's address record. Null if it has no name or route, or no reachable machine. */
export function addressOf(
  model: Model,
  { unit, machine, isLeaving }: Assignment,
): CopyAddressFields | null {
  const present = model.snapshot.machines.get(machine);
  if (present?.address == null) return null;
  const state = reportedState(model, unit, machine);
  const spec = assignedSpecOn(model, unit, machine);
  const assigned = spec?.ports && { ports: spec.ports, routes: spec.requirements.routes };
  const runsOther = state !== null && state.hash !== spec?.hash && !isDown(state);
  const offer = runsOther ? runningOffer(model.snapshot, state, assigned) : assigned;
  if (offer === undefined) return null;
  const isStopping = isLeaving === true || present.isShuttingDown === true;
  const { address: ip, hostname } = present;
  const stored = model.snapshot.addresses.get(unit)?.get(machine);
  const isUnchecked = state?.check?.isOutdated === true || hasBecomeUnhealthy(state);
  const checked = stored !== undefined && isUnchecked ? withPortsOf(stored, offer) : offer;
  return { unit, machine, ip, hostname, ...reachabilityOf(checked, state, isStopping) };
}

/** A change of `Ports=` restarts nothing, so the stored ports stay until the check passes. */
function withPortsOf(stored: Offer, { routes }: Offer): Offer {
  const ports = new Map(stored.routes?.map((route) => [routeKey(route), route.port]));
  return {
    ports: stored.ports,
    routes: routes?.map((route) => ({ ...route, port: ports.get(routeKey(route)) ?? route.port })),
  };
}

/**
 * Returns the ports and routes of a copy that still runs an older file. Proxies connect to the
 * exact port in the address, so it must come from that file. Clients of a name choose their port.
 */
function runningOffer(
  snapshot: ClusterSnapshot,
  { unit, machine, hash }: UnitState,
  assigned: Offer | undefined,
): Offer | undefined {
  const stored = snapshot.addresses.get(unit)?.get(machine);
  const facts = unitFactsIn(snapshot, unit, hash);
  const isExact = [assigned, stored].some(
    (offer) => offer !== undefined && (offer.routes !== undefined || needsPort(offer)),
  );
  if (!isExact && !facts.routing.hasRouting) return assigned;
  if (!snapshot.files.has(hash)) return stored;
  const { resources, routes } = facts.requirements;
  const ports = reachablePorts(unit, resources);
  return ports.length === 0 && routes === undefined ? undefined : { ports, routes };
}

function needsPort({ ports, routes = [] }: Offer): boolean {
  return [...ports, ...routes].some(({ port }) => port === autoPort);
}

/** Resolves automatic ports from the copy's state, and derives whether it is up or failing. */
export function reachabilityOf(
  offer: Offer,
  state: UnitState | null,
  isStopping: boolean,
): Offer & Pick<Address, 'isUp' | 'isFailing'> {
  const chosen = state?.port ?? autoPort;
  const resolve = <T extends { readonly port: number }>(each: T): T =>
    each.port === autoPort ? { ...each, port: chosen } : each;
  const isAuto = needsPort(offer);
  const isOpen = !isStopping && !(isAuto && chosen === autoPort);
  const isUp = isOpen && isServing(state);
  const ports = isAuto
    ? offer.ports.map(resolve).filter(({ port }) => port !== autoPort)
    : offer.ports;
  if (offer.routes === undefined) return { ports, isUp };
  const isFailing = isOpen && !isUp && hasBecomeUnhealthy(state);
  return { ports, isUp, routes: offer.routes.map(resolve), ...(isFailing && { isFailing }) };
}

/** Whether the copy is up, but its address record does not say so yet. */
export function isAddressUnpublished(model: Model, name: string, machine: string): boolean {
  const { assignments, addresses } = model.snapshot;
  const copy = assignments.get(name)?.get(machine);
  if (copy?.role !== 'holder' || addresses.get(name)?.get(machine)?.isUp === true) return false;
  return addressOf(model, copy)?.isUp === true;
}
