import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import type { WatchedRecords } from '@muster/core/interfaces/discovery';
import type { Address } from '@muster/core/model/address';
import type { Route } from '@muster/core/model/route';
import type { Revision } from '@muster/core/model/unit';
import { unitDnsNames } from '@muster/core/options/network-name';
import { backendsByRoute, routeKey, activeBackends } from '@muster/core/routes/backends';
import type { RouteBackend } from '@muster/core/routes/backends';
import type { Clock, Unsubscribe } from '@muster/core/runtime/clock';
import { fallbackOnError, MusterError } from '@muster/core/runtime/errors';
import { unknownDnsVisibility } from '../decide/drain.ts';
import type { DnsVisibility } from '../decide/drain.ts';

type Records = ReadonlyMap<string, Address>;

/** Watches the `address/` records to tell whether cluster names resolve to this machine's units. */
export class AddressRecordWatcher {
  readonly #machine: string;
  readonly #watched: WatchedRecords<Address>;
  readonly #clock: Clock;
  /** When each unit's address was withdrawn. For a unit not in here, the first query sets it. */
  readonly #outSince = new Map<string, number | null>();
  /** Caches the addresses that are up for each `sharedName`, per version of the records. */
  readonly #upByName = new WeakMap<Records, ReadonlyMap<string, readonly Address[]>>();
  readonly #byRoute = new WeakMap<Records, ReadonlyMap<string, readonly RouteBackend[]>>();

  constructor(machine: string, watched: WatchedRecords<Address>, clock: Clock) {
    this.#machine = machine;
    this.#watched = watched;
    this.#clock = clock;
  }

  /** Starts the watch, which also records the time at which each unit's address is withdrawn. */
  onChange(listener: () => void): Unsubscribe {
    return this.#watched.onChange(() => {
      for (const unit of this.#outSince.keys()) this.#note(unit);
      listener();
    });
  }

  /** Returns whether the unit's address is published as up. False if that is not known. */
  isListed(unit: string): boolean {
    return this.#records()?.get(`${unit}/${this.#machine}`)?.isUp === true;
  }

  /** Returns whether the unit has an address record, up or not. False if that is not known. */
  hasAddress(unit: string): boolean {
    return this.#records()?.has(`${unit}/${this.#machine}`) === true;
  }

  /** Returns whether up-to-date proxies no longer route to the unit. False if that is not known. */
  isOutOfTables(unit: string): boolean {
    const records = this.#records();
    const address = records?.get(`${unit}/${this.#machine}`);
    return records !== null && address?.isUp !== true && address?.isFailing !== true;
  }

  /** Returns whether one of the routes has no backend, so that proxies queue its requests. */
  holdsRequests(routes: readonly Route[]): boolean {
    const records = this.#records();
    if (records === null) return false;
    const byRoute = this.#byRoute.get(records) ?? backendsByRoute(records.values());
    this.#byRoute.set(records, byRoute);
    return routes.some((route) => {
      const copies = byRoute.get(routeKey(route));
      return copies !== undefined && activeBackends(copies).length === 0;
    });
  }

  /** Returns whether the records are at least as new as this revision. It may have to ask etcd. */
  async isAsNewAs(revision: Revision): Promise<boolean> {
    return this.#watched.isCompleteTo(revision).catch(fallbackOnError(MusterError, false));
  }

  /** Tracks those of the serving units whose address is published, and forgets all other units. */
  follow(serving: ReadonlySet<string>): void {
    for (const unit of this.#outSince.keys()) if (!serving.has(unit)) this.#outSince.delete(unit);
    if (this.#records()?.size === 0) return;
    for (const unit of serving) if (this.isListed(unit)) this.#note(unit);
  }

  /** Returns whether names still resolve to the unit. The records may be stale: see `isAsNewAs`. */
  visibility(unit: string): Omit<DnsVisibility, 'isServing'> {
    const records = this.#records();
    if (records === null) return unknownDnsVisibility;
    const up = records.size === 0 ? [] : (this.#up(records).get(sharedName(unit)) ?? []);
    const isOtherUp = up.some((other) => other.unit !== unit || other.machine !== this.#machine);
    return { outSince: isOtherUp ? this.#note(unit) : null, isOtherUp };
  }

  #note(unit: string): number | null {
    const since = this.isListed(unit)
      ? null
      : (this.#outSince.get(unit) ?? this.#clock.monotonic());
    this.#outSince.set(unit, since);
    return since;
  }

  #up(records: Records): ReadonlyMap<string, readonly Address[]> {
    let byName = this.#upByName.get(records);
    if (byName === undefined) {
      const up = [...records.values()].filter(({ isUp }) => isUp);
      byName = Map.groupBy(up, ({ unit }) => sharedName(unit));
      this.#upByName.set(records, byName);
    }
    return byName;
  }

  #records(): Records | null {
    return snapshotOrNull(this.#watched)?.records ?? null;
  }
}

/** Returns a key that is equal for interchangeable copies, such as a template's instances. */
function sharedName(unit: string): string {
  return unitDnsNames(unit)?.group ?? unit;
}
