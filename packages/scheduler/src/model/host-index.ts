import type { Refusal } from '@muster/core';
import { metadataValue } from '@muster/core';
import { machineMismatch } from '../constraints/machine.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host, HostChanges } from '../hosts/host.ts';
import { ConflictIndex } from '../constraints/conflict-index.ts';
import { LoadOrder } from '../hosts/load-order.ts';
import { NameList } from '../collections/name-list.ts';
import { resourceShortage } from '../hosts/host-resources.ts';
import { CapacityIndex } from '../constraints/capacity-index.ts';

type Mismatches = readonly (Refusal & { readonly machine: string })[];

/** The caches are cleared at this size. An entry may cost a byte for each machine. */
const maxKinds = 1024;

/**
 * Lookups over all hosts, so that the scheduler does not have to check each host for each unit:
 * where units are, which hosts are the least loaded, and where a unit would have a conflict. Hosts
 * notify it of their changes. It can also undo the changes of a trial.
 */
export class HostIndex implements HostChanges {
  readonly conflicts = new ConflictIndex(
    (name) => this.hostsOf(name),
    (start) => this.namesWith(start),
  );
  #schedulable: readonly Host[] = [];
  #hostCount = 0;
  #order = new LoadOrder([], () => 0);
  readonly #capacity = new CapacityIndex();
  readonly #hostsByUnit = new Map<string, Set<Host>>();
  /** The names in `#hostsByUnit`; null: not needed yet. */
  #names: NameList | null = null;
  /** `machineKey` → 1 for the rank of each host that suits such units. Empty: none does. */
  readonly #suitable = new Map<string, Uint8Array>();
  /** `machineKey` → why no host suits such units. */
  readonly #mismatches = new Map<string, { readonly max: number; readonly hosts: Mismatches }>();
  /** metadata key → its values on hosts that take new units. */
  readonly #values = new Map<string, ReadonlySet<string>>();
  /** The results of `minimum`, by `what`. */
  readonly #minimums = new Map<string, number>();
  readonly #byId = new Map<string, Host[]>();
  #undo: (() => void)[] | null = null;

  /** Hosts that take new units, sorted by id. */
  get schedulable(): readonly Host[] {
    return this.#schedulable;
  }

  /**
   * Has to be called when one of these hosts, its metadata or the definition of load has changed.
   * @param schedulable - hosts that take new units, sorted by id
   * @param hostCount - the number of hosts, including those that take no new units
   */
  setSchedulable(
    schedulable: readonly Host[],
    { hostCount, loadOf }: { readonly hostCount: number; readonly loadOf: (host: Host) => number },
  ): void {
    this.#schedulable = schedulable;
    this.#hostCount = hostCount;
    this.#order = new LoadOrder(schedulable, loadOf);
    this.#capacity.setSchedulable(schedulable);
    this.#suitable.clear();
    this.#mismatches.clear();
    this.#values.clear();
    this.#minimums.clear();
    this.#byId.clear();
    for (const host of schedulable) {
      for (const id of new Set([host.id, host.id.slice(0, 8)])) {
        const known = this.#byId.get(id);
        if (known === undefined) this.#byId.set(id, [host]);
        else known.push(host);
      }
    }
  }

  /** The hosts on which the unit belongs, in no particular order. */
  hostsOf(name: string): ReadonlySet<Host> {
    return this.#hostsByUnit.get(name) ?? noHosts;
  }

  /** Names of placed units with this prefix. Some may not be placed any more. */
  namesWith(start: string): Iterable<string> {
    const hostsByUnit = this.#hostsByUnit;
    this.#names ??= new NameList(hostsByUnit.keys(), { exists: (name) => hostsByUnit.has(name) });
    return this.#names.startingWith(start);
  }

  /**
   * Yields hosts that may be able to take the unit, by load and then by id. No host that can take
   * it is left out, but the caller still has to check each.
   * @param follows - units that have to be on the host already
   * @param usedHosts - hosts on which the unit already uses resources, so that cached answers do not
   *   apply
   */
  *mayTake(
    unit: UnitSpec,
    {
      follows = [],
      usedHosts = noHosts,
    }: { readonly follows?: readonly string[]; readonly usedHosts?: ReadonlySet<Host> } = {},
  ): Generator<Host> {
    const { machineId } = unit.requirements;
    const only = this.#onlyHostsFor(machineId, follows);
    if (only !== null) {
      yield* this.#order.sort(only);
      return;
    }
    const suitable = this.#suitableFor(unit);
    if (suitable === null) return;
    // The index cannot tell the unit itself from other units. If it is placed, it may seem to
    // conflict.
    const isHeld = this.hostsOf(unit.name).size > 0;
    const hasConflict = isHeld ? null : this.conflicts.against(unit, this.#hostCount);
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
   * Why no host suits the unit, for the first `max` hosts by id; null: some host does. Units with
   * the same `machineKey` get the same array.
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
   * Why every host lacks resources for a unit that uses none yet, for the first `max` hosts by id.
   * null: some host has enough, it is not known, or the unit needs ports. Units with the same
   * `resourceKey` get the same array until something changes.
   */
  resourceShortages(unit: UnitSpec, max: number): Mismatches | null {
    const fullHosts = this.#capacity.fullHostsFor(unit);
    const { resources } = unit.requirements;
    // Reasons about ports differ between units: a service may use the port of the socket that
    // starts it.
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

  /** Sorts by load, then by id. @param hosts - they have to take new units */
  inOrder(hosts: readonly Host[]): readonly Host[] {
    return this.#order.sort(hosts);
  }

  /** The values of a metadata key on hosts that take new units. */
  valuesOf(key: string): ReadonlySet<string> {
    const known = this.#values.get(key);
    if (known !== undefined) return known;
    const values = new Set(
      this.#schedulable.flatMap(({ metadata }) => metadataValue(metadata, key) ?? []),
    );
    if (this.#values.size >= maxKinds) this.#values.clear();
    this.#values.set(key, values);
    return values;
  }

  /**
   * The smallest number on any host that takes new units; Infinity: there is no such host.
   * @param what - the key under which the result is cached
   * @param of - may depend on the metadata of the host alone
   */
  minimum(what: string, of: (host: Host) => number): number {
    const known = this.#minimums.get(what);
    if (known !== undefined) return known;
    let minimum = Infinity;
    for (const host of this.#schedulable) minimum = Math.min(minimum, of(host));
    if (this.#minimums.size >= maxKinds) this.#minimums.clear();
    this.#minimums.set(what, minimum);
    return minimum;
  }

  /** The only hosts that `MachineID=` or `MachineOf=` allow; null: the unit may be on any host. */
  #onlyHostsFor(machineId: string | null, follows: readonly string[]): readonly Host[] | null {
    if (machineId !== null) return this.#byId.get(machineId) ?? [];
    if (follows.length === 0) return null;
    const [fewest] = follows.map((peer) => this.hostsOf(peer)).sort((a, b) => a.size - b.size);
    return [...(fewest ?? noHosts)].filter(({ rank }) => rank >= 0);
  }

  /** By rank: 1 if the host suits the unit; null: no host does. */
  #suitableFor(unit: UnitSpec): Uint8Array | null {
    const { machineKey } = unit;
    const known = this.#suitable.get(machineKey);
    if (known !== undefined) return known.length === 0 ? null : known;
    const suitable = Uint8Array.from(this.#schedulable, (host) =>
      machineMismatch(unit, host) === null ? 1 : 0,
    );
    const found = suitable.includes(1) ? suitable : new Uint8Array(0);
    if (this.#suitable.size >= maxKinds) {
      this.#suitable.clear();
      this.#mismatches.clear();
    }
    this.#suitable.set(machineKey, found);
    return found.length === 0 ? null : found;
  }

  unitAdded(host: Host, unit: UnitSpec): void {
    const known = this.#hostsByUnit.get(unit.name);
    if (known === undefined) {
      this.#hostsByUnit.set(unit.name, new Set([host]));
      this.#names?.add(unit.name);
    } else known.add(host);
    this.conflicts.unitAdded(host, unit);
    this.resourcesChanged(host);
  }

  unitRemoved(host: Host, unit: UnitSpec): void {
    const known = this.#hostsByUnit.get(unit.name);
    known?.delete(host);
    if (known?.size === 0) this.#hostsByUnit.delete(unit.name);
    this.conflicts.unitRemoved(host, unit);
    this.resourcesChanged(host);
  }

  resourcesChanged(host: Host): void {
    if (host.rank < 0) return;
    this.#capacity.changed(host);
    this.#order.loadChanged(host);
  }

  /**
   * Begins a trial: from now on, changes of hosts are recorded so that `rollBack` can undo them.
   */
  beginTrial(): void {
    this.#undo = [];
  }

  /** Records how to undo the latest change. */
  onRollback(undo: () => void): void {
    this.#undo?.push(undo);
  }

  get isTrial(): boolean {
    return this.#undo !== null;
  }

  /** Ends the trial and undoes all changes since `beginTrial`. */
  rollBack(): void {
    const undo = this.#undo ?? [];
    this.#undo = null;
    for (let i = undo.length - 1; i >= 0; i -= 1) undo[i]?.();
  }
}

const noHosts: ReadonlySet<Host> = new Set();
