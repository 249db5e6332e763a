import { isDown, isServing, reachablePorts, storedFacts } from '@muster/core';
import type { Address, Assignment, ClusterSnapshot, UnitState } from '@muster/core';
import { autoPort, hasLapsed, routeKey } from '@muster/core/routes';
import { presentState } from '../hosts/unit-status.ts';
import type { Model } from './model.ts';
import { specOn } from './rolling-units.ts';

export type AddressContent = Omit<Address, 'modRevision'>;

/** What a unit file offers to other machines. Ports may be `autoPort`. */
type Offer = Pick<Address, 'ports' | 'routes'>;

/** Returns null if the copy's file gives it no name or route, or its machine is absent or has no address. */
export function addressOf(
  model: Model,
  { unit, machine, isLeaving }: Assignment,
): AddressContent | null {
  const present = model.snapshot.machines.get(machine);
  if (present?.address == null) return null;
  const state = presentState(model, unit, machine);
  const spec = specOn(model, unit, machine);
  const assigned = spec?.ports && { ports: spec.ports, routes: spec.requirements.routes };
  const runsOther = state !== null && state.hash !== spec?.hash && !isDown(state);
  const offer = runsOther ? runningOffer(model.snapshot, state, assigned) : assigned;
  if (offer === undefined) return null;
  const isStopping = isLeaving === true || present.isShuttingDown === true;
  const { address: ip, hostname } = present;
  const stored = model.snapshot.addresses.get(unit)?.get(machine);
  const isUnchecked = state?.check?.isOutdated === true || hasLapsed(state);
  const checked = stored !== undefined && isUnchecked ? withPortsOf(stored, offer) : offer;
  return { unit, machine, ip, hostname, ...reachOf(checked, state, isStopping) };
}

/** Another number in `Ports=` restarts nothing, so the old port stays until the check has passed. */
function withPortsOf(stored: Offer, { routes }: Offer): Offer {
  const ports = new Map(stored.routes?.map((route) => [routeKey(route), route.port]));
  return {
    ports: stored.ports,
    routes: routes?.map((route) => ({ ...route, port: ports.get(routeKey(route)) ?? route.port })),
  };
}

/**
 * Proxies connect to the very port that an address names, so it has to be that of the file which the
 * copy still runs. Clients of a name choose the port themselves.
 */
function runningOffer(
  snapshot: ClusterSnapshot,
  { unit, machine, hash }: UnitState,
  assigned: Offer | undefined,
): Offer | undefined {
  const stored = snapshot.addresses.get(unit)?.get(machine);
  const facts = storedFacts(snapshot, unit, hash);
  const isExact = [assigned, stored].some(
    (offer) => offer !== undefined && (offer.routes !== undefined || needsPort(offer)),
  );
  if (!isExact && facts.routing.routingOption === undefined) return assigned;
  if (!snapshot.files.has(hash)) return stored;
  const { resources, routes } = facts.requirements;
  const ports = reachablePorts(unit, resources);
  return ports.length === 0 && routes === undefined ? undefined : { ports, routes };
}

function needsPort({ ports, routes = [] }: Offer): boolean {
  return [...ports, ...routes].some(({ port }) => port === autoPort);
}

/** Returns the part of an address that follows from the copy's state. */
export function reachOf(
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
  const isFailing = isOpen && !isUp && hasLapsed(state);
  return { ports, isUp, routes: offer.routes.map(resolve), ...(isFailing && { isFailing }) };
}

/** Whether the copy is up, but the record that sends clients to it is not stored yet. */
export function isUnlisted(model: Model, name: string, machine: string): boolean {
  const { assignments, addresses } = model.snapshot;
  const copy = assignments.get(name)?.get(machine);
  if (copy?.role !== 'holder' || addresses.get(name)?.get(machine)?.isUp === true) return false;
  return addressOf(model, copy)?.isUp === true;
}
