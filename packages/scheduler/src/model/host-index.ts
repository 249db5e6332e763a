import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import { metadataValue } from '@muster/core/options/metadata-expression';
import { machineMismatch } from '../constraints/machine.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host, HostChangeListener } from '../hosts/host.ts';
import { ConflictIndex } from '../constraints/conflict-index.ts';
import { HostsByLoad } from '../hosts/hosts-by-load.ts';
import { NamePrefixIndex } from '../collections/name-prefix-index.ts';
import { resourceShortage } from '../hosts/host-resources.ts';
import { CapacityIndex } from '../constraints/capacity-index.ts';
import { isSchedulable } from '../hosts/host.ts';
import { SetsByKey } from '../collections/sets-by-key.ts';
import { UnitsPerHostByGroup } from './group-counts.ts';

type Mismatches = readonly (PlacementRefusal & { readonly machine: string })[];

/** Options that narrow or widen the search of `mayTake`. */
interface Search {
  /** Units that have to be on the host already. */
  readonly follows?: readonly string[];
  /** Hosts where the unit has an allocation, so that the caches do not apply. */
  readonly usedHosts?: ReadonlySet<Host>;
}

/** The caches are cleared at this size. An entry may cost a byte for each machine. */
const maxKinds = 1024;

/**
 * Indexes all hosts, so that the scheduler need not check each host for each unit: where units are,
 * which hosts are the least loaded, and where a unit would have a conflict. Hosts notify the index
 * of their changes, and it can undo those: see `tentatively`.
 */
export class HostIndex implements HostChangeListener {
  readonly conflicts = new ConflictIndex(this);
  readonly groupCounts: UnitsPerHostByGroup;
  readonly #hosts: ReadonlyMap<string, Host>;
  #schedulable: readonly Host[] = [];
  #order = new HostsByLoad([], () => 0);
  readonly #capacity = new CapacityIndex();
  readonly #hostsByUnit = new SetsByKey<Host>();
  /** A prefix index of the keys of `#hostsByUnit`. Null until it is first needed. */
  #names: NamePrefixIndex | null = null;
  /** For each `machineKey`, a 1 at the rank of each suitable host. Empty if no host suits. */
  readonly #suitable = new Map<string, Uint8Array | null>();
  /** Caches the results of `machineMismatches`, for each `machineKey`. */
  readonly #mismatches = new Map<string, { readonly max: number; readonly hosts: Mismatches }>();
  /** Caches the results of `valuesOf`, for each metadata key. */
  readonly #values = new Map<string, ReadonlySet<string>>();
  /** Caches the results of `minimum`. */
  readonly #minimums = new Map<string, number>();
  #byId = new SetsByKey<Host>();
  #undo: (() => void)[] | null = null;

  /** @param hosts - a live map of all hosts, schedulable or not */
  constructor(hosts: ReadonlyMap<string, Host>) {
    this.#hosts = hosts;
    this.groupCounts = new UnitsPerHostByGroup(hosts, this);
  }

  /** Hosts that take new units, sorted by id. */
  get schedulable(): readonly Host[] {
    return this.#schedulable;
  }

  /**
   * Has to be called when a schedulable host, its metadata or the definition of load has changed.
   * @param schedulable - sorted by id
   */
  setSchedulable(hosts: readonly Host[], loadOf: (host: Host) => number): void {
    this.#schedulable = hosts;
    this.#order = new HostsByLoad(hosts, loadOf);
    this.#capacity.setSchedulable(hosts);
    this.#suitable.clear();
    this.#mismatches.clear();
    this.#values.clear();
    this.#minimums.clear();
    this.#byId = new SetsByKey();
    for (const host of hosts) {
      for (const id of [host.id, host.id.slice(0, 8)]) this.#byId.set(id, host, true);
    }
  }

  /** The hosts on which the unit belongs, in no particular order. */
  hostsOf(name: string): ReadonlySet<Host> {
    return this.#hostsByUnit.of(name);
  }

  /** Names of placed units with this prefix. Some may not be placed any more. */
  namesWith(start: string): Iterable<string> {
    const hostsByUnit = this.#hostsByUnit.sets;
    this.#names ??= new NamePrefixIndex(hostsByUnit.keys(), {
      exists: (name) => hostsByUnit.has(name),
    });
    return this.#names.startingWith(start);
  }

  /**
   * Yields the candidate hosts for a unit, by load and then by id. No host that can take the unit
   * is left out, but the caller still has to check each.
   */
  *mayTake(unit: UnitSpec, { follows = [], usedHosts = noHosts }: Search = {}): Generator<Host> {
    const { machineId } = unit.requirements;
    const only = this.#onlyHostsFor(machineId, follows);
    if (only !== null) {
      yield* this.#order.sort(only);
      return;
    }
    const suitable = this.#suitableFor(unit);
    if (suitable === null) return;
    // The index cannot exclude the unit itself, so a placed unit could seem to conflict.
    const isAssigned = this.hostsOf(unit.name).size > 0;
    const hasConflict = isAssigned ? null : this.conflicts.against(unit, this.#hosts.size);
    if (hasConflict === 'everywhere') return;
    const fullHosts = this.#capacity.fullHostsFor(unit);
    if (fullHosts?.isEverywhere === true) {
      yield* this.#order.sort([...usedHosts].filter(({ rank }) => suitable[rank] === 1));
      return;
    }
    let areAllFull = true;
    let host: Host | undefined;
    // In a large cluster, most hosts are skipped here. An iterator would cost more than the checks.
    for (let i = 0; (host = this.#order.at(i)) !== undefined; i += 1) {
      if (suitable[host.rank] !== 1) continue;
      const isKnownFull = fullHosts?.isKnown(host) === true;
      if (isKnownFull && !usedHosts.has(host)) continue;
      if (hasConflict?.(host) === true)
        areAllFull &&= isKnownFull || fullHosts?.find(host) === true;
      else if (fullHosts === null || usedHosts.has(host) || !fullHosts.find(host)) {
        areAllFull = false;
        yield host;
      }
    }
    if (areAllFull) fullHosts?.setEverywhere();
  }

  /**
   * If no host suits the unit, returns the reasons of the first `max` hosts by id, or else null.
   * Units with the same `machineKey` get the same array.
   */
  machineMismatches(unit: UnitSpec, max: number): Mismatches | null {
    if (this.#suitableFor(unit) !== null) return null;
    const known = this.#mismatches.get(unit.machineKey);
    if (known?.max === max) return known.hosts;
    const hosts = this.#schedulable.slice(0, max).map((host) => {
      return { machine: host.id, reason: machineMismatch(unit, host) ?? '' };
    });
    this.#mismatches.set(unit.machineKey, { max, hosts });
    return hosts;
  }

  /**
   * If every host is known to lack resources for an unplaced unit, returns the reasons of the first
   * `max` hosts by id. Returns null otherwise, and for a unit that needs ports. Units with the same
   * `resourceKey` get the same array until something changes.
   */
  resourceShortages(unit: UnitSpec, max: number): Mismatches | null {
    const fullHosts = this.#capacity.fullHostsFor(unit);
    const { resources } = unit.requirements;
    // Port reasons cannot be shared: a service may use the port of the socket that starts it.
    if (fullHosts?.isEverywhere !== true || resources === null || resources.ports.length > 0)
      return null;
    return fullHosts.reasons(max, () =>
      this.#schedulable.slice(0, max).map((host) => {
        const reason = machineMismatch(unit, host);
        const shortage = reason === null ? resourceShortage(host.hostResources, unit) : null;
        return { machine: host.id, reason: reason ?? '', ...shortage };
      }),
    );
  }

  /** Sorts schedulable hosts by load, then by id. */
  inOrder(hosts: readonly Host[]): readonly Host[] {
    return this.#order.sort(hosts);
  }

  /** The values of a metadata key on hosts that take new units. */
  valuesOf(key: string): ReadonlySet<string> {
    return this.#values.getOrInsertComputed(key, () => {
      if (this.#values.size >= maxKinds) this.#values.clear();
      return new Set(this.#schedulable.flatMap((host) => metadataValue(host.metadata, key) ?? []));
    });
  }

  /**
   * Returns the minimum of `of` over all schedulable hosts, or Infinity if there are none.
   * @param what - the key under which the result is cached
   * @param of - must depend only on the metadata of the host
   */
  minimum(what: string, of: (host: Host) => number): number {
    return this.#minimums.getOrInsertComputed(what, () => {
      if (this.#minimums.size >= maxKinds) this.#minimums.clear();
      return this.#schedulable.reduce((least, host) => Math.min(least, of(host)), Infinity);
    });
  }

  /** Returns the hosts that `MachineID=` or `MachineOf=` allow. Null if neither restricts them. */
  #onlyHostsFor(machineId: string | null, follows: readonly string[]): readonly Host[] | null {
    if (machineId !== null) return [...this.#byId.of(machineId)];
    if (follows.length === 0) return null;
    const [fewest] = follows.map((peer) => this.hostsOf(peer)).sort((a, b) => a.size - b.size);
    return [...(fewest ?? noHosts)].filter(isSchedulable);
  }

  /** Returns an array with a 1 at the rank of each host that suits the unit. Null if none does. */
  #suitableFor(unit: UnitSpec): Uint8Array | null {
    return this.#suitable.getOrInsertComputed(unit.machineKey, () => {
      const suitable = Uint8Array.from(this.#schedulable, (host) =>
        machineMismatch(unit, host) === null ? 1 : 0,
      );
      if (this.#suitable.size >= maxKinds) {
        this.#suitable.clear();
        this.#mismatches.clear();
      }
      return suitable.includes(1) ? suitable : null;
    });
  }

  countUnit(host: Host, unit: UnitSpec, by: 1 | -1): void {
    this.#hostsByUnit.set(unit.name, host, by > 0);
    if (by > 0) this.#names?.add(unit.name);
    this.conflicts.countUnit(host, unit, by);
    this.groupCounts.countUnit(host, unit.name, by);
    this.resourcesChanged(host);
  }

  resourcesChanged(host: Host): void {
    if (!isSchedulable(host)) return;
    this.#capacity.changed(host);
    this.#order.loadChanged(host);
  }

  /** Runs `act`, and then undoes its changes to hosts. Calls may be nested. */
  tentatively<T>(act: () => T): T {
    const outer = this.#undo;
    const undo: (() => void)[] = [];
    this.#undo = undo;
    try {
      return act();
    } finally {
      this.#undo = null;
      for (let i = undo.length - 1; i >= 0; i -= 1) undo[i]?.();
      this.#undo = outer;
    }
  }

  /** Records how to undo the latest change. */
  onRollback(undo: () => void): void {
    this.#undo?.push(undo);
  }

  get isTentative(): boolean {
    return this.#undo !== null;
  }
}

const noHosts: ReadonlySet<Host> = new Set();
