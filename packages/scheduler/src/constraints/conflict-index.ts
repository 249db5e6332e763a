import type { Glob } from '@muster/core/text/glob';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import { GlobIndex, literalPrefixOf } from '../collections/glob-index.ts';
import { addCount } from '../collections/counts.ts';

/** Finds placed units, by the prefix of their name, and their hosts. `HostIndex` implements it. */
export interface PlacedUnits {
  hostsOf(name: string): ReadonlySet<Host>;
  namesWith(start: string): Iterable<string>;
}

type Counts = Map<Host, number>;

/** A pattern with wildcards in `Conflicts=`. */
interface Use {
  readonly glob: Glob;
  /** For each host, the number of its units that have the pattern in `Conflicts=`. */
  readonly owners: Counts;
  /** For each host, the number of its units that match the pattern. */
  readonly matched: Counts;
}

/** Unused patterns are purged when the index reaches this size. The limit grows as needed. */
const initialMaxUses = 1024;

/** Finds the hosts on which a unit would have a conflict. Either side may have the `Conflicts=`. */
export class ConflictIndex {
  readonly #placed: PlacedUnits;
  readonly #uses = new Map<string, Use>();
  readonly #index = new GlobIndex<Use>();
  #maxUses = initialMaxUses;
  /** For each unit name, the hosts of the units that have exactly this name in `Conflicts=`. */
  readonly #ownersByName = new Map<string, Counts>();

  constructor(placed: PlacedUnits) {
    this.#placed = placed;
  }

  /**
   * Returns a predicate for the hosts that have a unit which conflicts with this one. Returns null
   * instead if no host has one, and 'everywhere' if all `hostCount` hosts do.
   */
  against(unit: UnitSpec, hostCount: number): ((host: Host) => boolean) | 'everywhere' | null {
    const nonEmpty = this.#conflictingHosts(unit).filter(({ size }) => size > 0);
    const [only] = nonEmpty;
    if (only === undefined) return null;
    if (nonEmpty.some(({ size }) => size >= hostCount)) return 'everywhere';
    if (nonEmpty.length === 1) return (host) => only.has(host);
    return (host) => nonEmpty.some((hosts) => hosts.has(host));
  }

  /**
   * Whether a host has a unit that conflicts with this one. The unit itself counts if it matches
   * its own `Conflicts=`.
   */
  hasAny(unit: UnitSpec, host: Host): boolean {
    return this.#conflictingHosts(unit).some((hosts) => hosts.has(host));
  }

  #conflictingHosts(unit: UnitSpec): Pick<Counts, 'has' | 'size'>[] {
    const hostSets: Pick<Counts, 'has' | 'size'>[] = unit.conflicts.map((glob) =>
      glob.literal === null ? this.#use(glob).matched : this.#placed.hostsOf(glob.literal),
    );
    for (const use of this.#index.matching(unit.name)) hostSets.push(use.owners);
    const owners = this.#ownersByName.get(unit.name);
    if (owners !== undefined) hostSets.push(owners);
    return hostSets;
  }

  /** Has to be called when a unit is added to a host or removed from it. */
  countUnit(host: Host, unit: UnitSpec, by: 1 | -1): void {
    for (const use of this.#index.matching(unit.name)) addCount(use.matched, host, by);
    for (const glob of unit.conflicts) {
      const owners = this.#ownersOf(glob);
      addCount(owners, host, by);
      if (owners.size === 0 && glob.literal !== null) this.#ownersByName.delete(glob.literal);
    }
  }

  #ownersOf(glob: Glob): Counts {
    if (glob.literal === null) return this.#use(glob).owners;
    return this.#ownersByName.getOrInsertComputed(glob.literal, () => new Map());
  }

  #use(glob: Glob): Use {
    const known = this.#uses.get(glob.pattern);
    if (known !== undefined) return known;
    if (this.#uses.size >= this.#maxUses) this.#removeUnused();
    const use: Use = { glob, owners: new Map(), matched: new Map() };
    for (const name of this.#placed.namesWith(literalPrefixOf(glob))) {
      if (!glob.matches(name)) continue;
      for (const host of this.#placed.hostsOf(name)) addCount(use.matched, host, 1);
    }
    this.#uses.set(glob.pattern, use);
    this.#index.add(use);
    return use;
  }

  #removeUnused(): void {
    for (const [pattern, use] of this.#uses) {
      if (use.owners.size > 0) continue;
      this.#uses.delete(pattern);
      this.#index.delete(use);
    }
    this.#maxUses = Math.max(initialMaxUses, 2 * this.#uses.size);
  }
}
