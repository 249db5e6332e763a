import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitAddressesWrite } from '@muster/core/interfaces/leadership';
import type { Address } from '@muster/core/model/address';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import { autoPort } from '@muster/core/model/route';
import { unitDnsNames, reachablePorts } from '@muster/core/options/network-name';
import type { KeptCopy } from '@muster/core/recovery/kept';
import { isRestorePending } from '@muster/core/recovery/restore';
import { routeKey } from '@muster/core/routes/backends';
import { keptCopiesOf } from '@muster/core/status/kept-copies';
import { unitFactsOf, unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { missingReachOf, withExpectedProxies } from '@muster/core/status/proxy-reach';
import { isWanted } from '../hosts/unit-status.ts';
import { addressOf, reachabilityOf } from '../model/copy-address.ts';
import type { CopyAddressFields } from '../model/copy-address.ts';
import type { Model } from '../model/model.ts';
import { withPermittedRoutes, withRoutesInHandover } from './address-routes.ts';
import type { StandbyMarker } from './standby-copies.ts';
import { readResourceConsumer } from '../hosts/previous-content.ts';

interface AddressContext {
  /** Absent machines that count as failed. Others may only have lost their lease in an outage. */
  readonly failed: Pick<ReadonlySet<string>, 'has'>;
  /** Whether a unit without a machine is about to get one. */
  readonly isOnItsWay: (unit: string) => boolean;
  /** Whether a rollout is about to give an address to the route with this key. */
  readonly isAwaited?: (route: string) => boolean;
  readonly standby: StandbyMarker;
}

/** Returns the writes that bring a unit's addresses up to date, or null if none are needed. */
export function planAddressChange(
  model: Model,
  unit: string,
  circumstances: AddressContext,
): UnitAddressesWrite | null {
  const stored = model.snapshot.addresses.get(unit);
  const usual = listedCopies(model, unit, circumstances);
  const all = model.kept.has(unit) ? withKept(model, unit, usual) : usual;
  const isDestroyed = all.length === 0 && !model.snapshot.units.has(unit);
  const handedOver = all.map((each) => withRoutesInHandover(model.snapshot, each));
  const listed = isDestroyed
    ? routesKeptForRename([...(stored?.values() ?? [])], circumstances)
    : withPermittedRoutes(model.snapshot, unit, handedOver).map((address) =>
        circumstances.standby.mark(address),
      );
  const machines = new Set(listed.map(({ machine }) => machine));
  const put = listed
    .filter((address) => !isSame(stored?.get(address.machine), address))
    .map((address) => withExpectedProxies(model.snapshot, address));
  const remove = [...(stored?.keys() ?? [])].filter((machine) => !machines.has(machine));
  return put.length + remove.length === 0 ? null : { unit, put, remove };
}

/**
 * Chooses the copies to publish: the holders, and an old copy until a holder is up and the proxies
 * reach it. A unit between two machines keeps its last address, marked as down, so that its name
 * stays known.
 */
function listedCopies(
  model: Model,
  name: string,
  { failed, isOnItsWay }: AddressContext,
): CopyAddressFields[] {
  const { units, assignments, addresses, machines } = model.snapshot;
  const unit = units.get(name);
  if (unit === undefined || !isWanted(unit)) return [];
  const stored = addresses.get(name);
  const addressesOf = (copies: readonly Assignment[]): CopyAddressFields[] =>
    copies.flatMap((copy) => {
      if (machines.has(copy.machine)) return addressOf(model, copy) ?? [];
      const last = stored?.get(copy.machine);
      if (last === undefined) return [];
      return failed.has(copy.machine) ? asDown(last) : last;
    });
  const copies = [...(assignments.get(name)?.values() ?? [])];
  const holders = addressesOf(copies.filter(isHolder));
  const old = addressesOf(copies.filter(({ role }) => role === 'released'));
  if (holders.some(({ isUp }) => isUp)) {
    const serving = old.filter(({ isUp, machine }) => isUp && stored?.has(machine));
    const isAwaited = serving.length > 0 && holders.some((each) => awaitsProxies(model, each));
    return isAwaited ? [...holders, ...serving] : holders;
  }
  if (old.some(({ isUp }) => isUp)) return old.filter(({ isUp }) => isUp);
  const failing = old.filter(({ isFailing }) => isFailing);
  if (failing.length > 0) return [...holders, ...failing];
  // A holder can vanish before its address is stored.
  const isHolderPresent = copies.some((copy) => isHolder(copy) && machines.has(copy.machine));
  if (holders.length > 0 || isHolderPresent) return holders;
  return copies.length > 0 || isOnItsWay(name) ? [...(stored?.values() ?? [])].map(asDown) : [];
}

/** Whether a proxy has yet to reach the copy, whose address may be about to be written. */
function awaitsProxies(model: Model, address: CopyAddressFields): boolean {
  return model.snapshot.addresses.get(address.unit)?.get(address.machine)?.isUp === true
    ? missingReachOf(model.snapshot, address) !== null
    : withExpectedProxies(model.snapshot, address).expectedProxies !== undefined;
}

/** Publishes kept copies instead, unless the unit is not global and is up on another machine. */
function withKept(
  { snapshot }: Model,
  name: string,
  usual: CopyAddressFields[],
): CopyAddressFields[] {
  const kept = keptAddresses(snapshot, name);
  if (kept.length === 0) return usual;
  const others = usual.filter(({ machine }) => !kept.some((each) => each.machine === machine));
  if (unitFactsIn(snapshot, name, snapshot.units.get(name)?.hash ?? '').isGlobal)
    return [...others, ...kept];
  return others.some(({ isUp, machine }) => isUp && snapshot.machines.has(machine)) ? others : kept;
}

/** Keeps a destroyed unit's routes until the renamed unit has them. Proxies queue requests then. */
function routesKeptForRename(
  stored: readonly Address[],
  { isAwaited }: AddressContext,
): CopyAddressFields[] {
  return stored.flatMap((address) => {
    const routes = (address.routes ?? [])
      .filter((route) => isAwaited?.(routeKey(route)))
      .map((route) => ({ ...route, port: autoPort }));
    return routes.length === 0 ? [] : { ...asDown(address), routes };
  });
}

function asDown({ unit, machine, ip, hostname, ports, routes }: Address): CopyAddressFields {
  return { unit, machine, ip, hostname, ports, isUp: false, ...(routes && { routes }) };
}

function routesText({ routes = [] }: CopyAddressFields): string {
  // The fields are sorted, because their order differs between parsed files and stored records.
  return routes.map((route) => JSON.stringify(route, Object.keys(route).sort())).join();
}

function isSame(a: Address | undefined, b: CopyAddressFields): boolean {
  return (
    a?.isUp === b.isUp &&
    a.isFailing === b.isFailing &&
    a.isStandby === b.isStandby &&
    routesText(a) === routesText(b) &&
    a.ip === b.ip &&
    a.hostname === b.hostname &&
    a.ports.length === b.ports.length &&
    a.ports.every(
      ({ port, protocol }, i) => b.ports[i]?.port === port && b.ports[i].protocol === protocol,
    )
  );
}

/** Returns the addresses of a unit's kept copies, with the ports of the files that they run. */
function keptAddresses(snapshot: ClusterSnapshot, name: string): CopyAddressFields[] {
  return keptCopiesOf(snapshot, name).flatMap((copy) => {
    const machine = snapshot.machines.get(copy.machine);
    const text = snapshot.files.get(copy.hash) ?? copy.kept.excerpt;
    const user = readResourceConsumer(name, text);
    const { routes } = unitFactsOf(name, text).routing;
    const ports = reachablePorts(name, user?.requirements.resources ?? null);
    if (ports.length === 0 && routes === undefined) return [];
    if (machine?.address == null || !mayHaveName(snapshot, copy)) return [];
    const { address: ip, hostname, isShuttingDown } = machine;
    const reach = reachabilityOf({ ports, routes }, copy, isShuttingDown === true);
    return { unit: name, machine: copy.machine, ip, hostname, ...reach };
  });
}

/**
 * Whether a kept copy is published. Only its machine vouches for it, so it joins a name that is in
 * use only at the end of the hold, when an operator has reviewed the kept units.
 */
function mayHaveName(snapshot: ClusterSnapshot, { unit, machine }: KeptCopy): boolean {
  const { addresses, assignments, restore } = snapshot;
  if ([addresses, assignments].some((records) => records.get(unit)?.has(machine))) return true;
  if (restore === null) return false;
  if (isRestorePending(restore)) return true;
  return !addresses.keys().some((each) => nameOf(each) === nameOf(unit));
}

function nameOf(unit: string): string | undefined {
  const names = unitDnsNames(unit);
  return names?.group ?? names?.own;
}
