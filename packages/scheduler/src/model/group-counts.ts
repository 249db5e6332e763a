import { metadataValue } from '@muster/core/options/metadata-expression';
import { compileGlob } from '@muster/core/text/glob';
import type { Glob } from '@muster/core/text/glob';
import { templateOf } from '@muster/core/unit-file/unit-name';
import type { Host } from '../hosts/host.ts';
import { GlobIndex, literalPrefixOf } from '../collections/glob-index.ts';
import { addCount } from '../collections/counts.ts';
import type { PlacedUnits } from '../constraints/conflict-index.ts';

/** How many units of one group each host has. */
class GroupCount {
  readonly #byHost = new Map<Host, number>();
  /** A histogram: for each unit count, the number of hosts that have that count. */
  readonly #machines = new Map<number, number>();
  /** Caches the results of `by`, for each metadata key. */
  readonly #byKey = new Map<string, Map<string, number>>();

  get isEmpty(): boolean {
    return this.#byHost.size === 0;
  }

  on(host: Host): number {
    return this.#byHost.get(host) ?? 0;
  }

  /** Counts the units for each value of a metadata key. Hosts without the key are left out. */
  by(key: string): ReadonlyMap<string, number> {
    return this.#byKey.getOrInsertComputed(key, () => {
      const counts = new Map<string, number>();
      for (const [host, units] of this.#byHost) {
        const value = metadataValue(host.metadata, key);
        if (value !== undefined) addCount(counts, value, units);
      }
      return counts;
    });
  }

  /** Has to be called when the metadata of a host has changed. */
  forgetKeys(): void {
    this.#byKey.clear();
  }

  /** Returns the smallest unit count on any host, given the total number of hosts. */
  minimum(machines: number): number {
    if (this.#byHost.size < machines) return 0;
    let minimum = Infinity;
    for (const units of this.#machines.keys()) minimum = Math.min(minimum, units);
    return minimum;
  }

  change(host: Host, by: number): void {
    const before = this.on(host);
    if (before > 0) addCount(this.#machines, before, -1);
    if (before + by > 0) addCount(this.#machines, before + by, 1);
    addCount(this.#byHost, host, by);
    for (const [key, counts] of this.#byKey) {
      const value = metadataValue(host.metadata, key);
      if (value !== undefined) addCount(counts, value, by);
    }
  }
}

/** A pattern of a group, and the counts of that group. */
interface GroupPattern {
  readonly glob: Glob;
  readonly group: GroupCount;
}

/** A group that is defined by patterns. */
interface PatternGroup {
  readonly group: GroupCount;
  readonly globs: readonly GroupPattern[];
}

/** The size of the cache of groups by pattern. The least recently used group is removed first. */
const maxPatterns = 4096;

/**
 * Counts units by group on every host, for `Spread=` and `AvoidUnits=`. A group is all instances of
 * a template, or all units that match some patterns. It is counted when it is first needed. From
 * then on `countUnit` keeps it up to date.
 */
export class UnitsPerHostByGroup {
  readonly #hosts: ReadonlyMap<string, Host>;
  readonly #placed: PlacedUnits;
  /** The counts for each template. Null until they are first needed. */
  #templates: Map<string, GroupCount> | null = null;
  /** The groups by their joined patterns, least recently used first. */
  readonly #patterns = new Map<string, PatternGroup>();
  readonly #index = new GlobIndex<GroupPattern>();

  /** @param hosts - a live map. A host has to be empty when it is added. */
  constructor(hosts: ReadonlyMap<string, Host>, placed: PlacedUnits) {
    this.#hosts = hosts;
    this.#placed = placed;
  }

  /** Counts the instances of a template. An empty result is not kept up to date, so ask again. */
  ofTemplate(template: string): GroupCount {
    if (this.#templates === null) {
      this.#templates = new Map();
      for (const host of this.#hosts.values())
        for (const name of host.placed.keys()) this.#countInstance(host, name, 1);
    }
    return this.#templates.get(template) ?? new GroupCount();
  }

  /** Counts the units that match at least one of these patterns. */
  ofPatterns(patterns: readonly string[]): GroupCount {
    const key = patterns.join(' ');
    const known = this.#patterns.get(key);
    const found = known ?? this.#count(patterns);
    if (known === undefined && this.#patterns.size >= maxPatterns) this.#forgetOldest();
    this.#patterns.delete(key);
    this.#patterns.set(key, found);
    return found.group;
  }

  #count(patterns: readonly string[]): PatternGroup {
    const group = new GroupCount();
    const globs = patterns.map((pattern) => ({ glob: compileGlob(pattern), group }));
    const names = new Set<string>();
    for (const item of globs) {
      this.#index.add(item);
      for (const name of this.#placed.namesWith(literalPrefixOf(item.glob))) {
        if (item.glob.matches(name)) names.add(name);
      }
    }
    for (const name of names) for (const host of this.#placed.hostsOf(name)) group.change(host, 1);
    return { group, globs };
  }

  #forgetOldest(): void {
    for (const [key, { globs }] of this.#patterns) {
      this.#patterns.delete(key);
      for (const item of globs) this.#index.delete(item);
      return;
    }
  }

  /** Has to be called when the metadata of a host has changed. */
  metadataChanged(): void {
    for (const group of this.#templates?.values() ?? []) group.forgetKeys();
    for (const { group } of this.#patterns.values()) group.forgetKeys();
  }

  /** Has to be called when a unit is added to a host or removed from it. */
  countUnit(host: Host, name: string, by: 1 | -1): void {
    this.#countInstance(host, name, by);
    if (this.#patterns.size === 0) return;
    const found = this.#index.matching(name);
    // A unit that matches several patterns of a group counts once.
    for (const group of new Set(found.map((each) => each.group))) group.change(host, by);
  }

  #countInstance(host: Host, name: string, by: 1 | -1): void {
    if (this.#templates === null) return;
    const template = templateOf(name);
    if (template === null) return;
    const group = this.#templates.getOrInsertComputed(template, () => new GroupCount());
    group.change(host, by);
    if (group.isEmpty) this.#templates.delete(template);
  }
}
