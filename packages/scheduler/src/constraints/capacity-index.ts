import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import { lacksResources } from '../hosts/host-resources.ts';

type Reasons = readonly { readonly machine: string; readonly reason: string }[];

/** The cached results for all units with the same `resourceKey`. */
interface Kind {
  /**
   * Indexed by host rank: the value of `#freed` when the host was found to be full, or else 0. The
   * host counts as full while the two values are equal.
   */
  readonly refusedAt: Uint32Array;
  /** The value of `#timesFreed` when all suitable hosts were full. -1 if that was never so. */
  fullAt: number;
  /** Why the first `max` hosts refuse such a unit. Valid while `#timesChanged` equals `at`. */
  cachedReasons: { readonly max: number; readonly at: number; readonly reasons: Reasons } | null;
}

/** The cache is cleared at this size. Each entry costs four bytes for each machine. */
const maxKinds = 1024;

/**
 * Caches which hosts lack resources for a unit, because in a full cluster most pending units have
 * the same needs. Units with the same `resourceKey` share the results, and a host is checked again
 * only after resources were freed there.
 */
export class CapacityIndex {
  /** Each host's `timesFreed` by rank, plus one, because 0 means "not full" in `refusedAt`. */
  #freed = new Uint32Array(0);
  /** How often an entry of `#freed` has changed. */
  #timesFreed = 0;
  #timesChanged = 0;
  readonly #kinds = new Map<string, Kind>();

  /** Has to be called when a schedulable host, or its capacity, has changed. */
  setSchedulable(schedulable: readonly Host[]): void {
    this.#freed = Uint32Array.from(schedulable, (host) => host.hostResources.timesFreed + 1);
    this.#kinds.clear();
  }

  /** Has to be called when the resource usage of a host has changed. */
  changed({ rank, hostResources }: Host): void {
    const freed = hostResources.timesFreed + 1;
    this.#timesChanged += 1;
    if (this.#freed[rank] === freed) return;
    this.#freed[rank] = freed;
    this.#timesFreed += 1;
  }

  /**
   * Returns the cache of hosts that are too full for the unit. Null if it needs no resources, or
   * has `Replaces=`, so that other units may be evicted for it.
   */
  fullHostsFor({ resourceKey, requirements: { resources }, replaces }: UnitSpec): FullHosts | null {
    if (resourceKey === null || resources === null || replaces.length > 0) return null;
    const kind = this.#kindOf(resourceKey);
    const timesFreed = this.#timesFreed;
    return {
      isEverywhere: kind.fullAt === timesFreed,
      isKnown: ({ rank }) => kind.refusedAt[rank] === this.#freed[rank],
      find: ({ rank, hostResources }) => {
        if (!lacksResources(hostResources, resources)) return false;
        kind.refusedAt[rank] = this.#freed[rank] ?? 0;
        return true;
      },
      setEverywhere: () => {
        kind.fullAt = timesFreed;
      },
      reasons: (max, compute) => {
        const { cachedReasons } = kind;
        if (cachedReasons?.max === max && cachedReasons.at === this.#timesChanged)
          return cachedReasons.reasons;
        const reasons = compute();
        kind.cachedReasons = { max, at: this.#timesChanged, reasons };
        return reasons;
      },
    };
  }

  #kindOf(resourceKey: string): Kind {
    return this.#kinds.getOrInsertComputed(resourceKey, () => {
      if (this.#kinds.size >= maxKinds) this.#kinds.clear();
      return { refusedAt: new Uint32Array(this.#freed.length), fullAt: -1, cachedReasons: null };
    });
  }
}

/** The hosts that lack resources for a unit which has no allocation on them yet. */
interface FullHosts {
  /** Whether all hosts that suit the unit are known to lack resources. */
  readonly isEverywhere: boolean;
  /** Whether the host is already known to lack resources. */
  readonly isKnown: (host: Host) => boolean;
  /** Checks the host, and remembers if it lacks resources. */
  readonly find: (host: Host) => boolean;
  /** Records that all hosts that suit the unit lacked resources when this object was created. */
  readonly setEverywhere: () => void;
  /** Returns why the first `max` hosts refuse such a unit. Calls `compute` on a cache miss. */
  readonly reasons: (max: number, compute: () => Reasons) => Reasons;
}
