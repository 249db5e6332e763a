import { parseMachineOf } from '@muster/core/options/machine-of';
import { stronglyConnectedComponents } from '@muster/core/runtime/strongly-connected';
import { compileGlob } from '@muster/core/text/glob';
import type { Glob } from '@muster/core/text/glob';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { GlobIndex } from '../collections/glob-index.ts';
import { SetsByKey } from '../collections/sets-by-key.ts';

type Cycles = ReadonlyMap<string, readonly string[]>;

interface Pattern {
  readonly glob: Glob;
  /** Units that have the pattern in `MachineOf=`. */
  readonly users: Set<string>;
  /** Units that match the pattern and are not `inactive`. */
  readonly matches: Set<string>;
}

/**
 * The graph of `MachineOf=` dependencies. A unit "follows" each unit that its `MachineOf=` names,
 * its peers. A pattern stands for all other units that match it and are not `inactive`.
 */
export class MachineOfGraph {
  readonly #specs: ReadonlyMap<string, UnitSpec>;
  readonly #wanted = new Set<string>();
  readonly #patterns = new Map<string, Pattern>();
  readonly #index = new GlobIndex<Pattern>();
  /** New patterns that have not been compared with the existing units yet. */
  #fresh: GlobIndex<Pattern> | null = null;
  /** Units whose entry in `#peers` may be out of date. */
  readonly #stale = new Set<string>();
  /** The sorted peers of each unit that has any. */
  readonly #peers = new Map<string, readonly string[]>();
  readonly #followers = new SetsByKey();
  /** Caches the matches of patterns that occur only in an older or newer version of a unit file. */
  readonly #otherMatches = new Map<string, readonly string[]>();
  #cycles: Cycles | null = new Map();

  constructor(specs: ReadonlyMap<string, UnitSpec>) {
    this.#specs = specs;
  }

  /** Returns the units that this unit has to share a machine with. */
  of(name: string): readonly string[] {
    return this.#peers.get(name) ?? [];
  }

  /** Like `of`, but also works for an older or newer version of the unit's file. */
  peersOf({ name, requirements: { machineOf } }: UnitSpec): readonly string[] {
    if (machineOf === this.#specs.get(name)?.requirements.machineOf) return this.of(name);
    const found = new Set(machineOf.flatMap((word) => this.#matchesOf(word)));
    found.delete(name);
    return [...found].sort();
  }

  #matchesOf(word: string): readonly string[] {
    if (parseMachineOf(word).type === 'name') return [word];
    return this.#otherMatches.getOrInsertComputed(word, () => {
      const glob = compileGlob(word);
      return [...this.#wanted].filter((name) => glob.matches(name));
    });
  }

  /** Maps each unit, even a nonexistent one, to the units whose `MachineOf=` names it. */
  get followers(): ReadonlyMap<string, ReadonlySet<string>> {
    return this.#followers.sets;
  }

  /** Maps each unit in a `MachineOf=` cycle to all members of that cycle, including itself. */
  cycles(): Cycles {
    this.#cycles ??= this.#findCycles();
    return this.#cycles;
  }

  /**
   * Returns a `MachineOf=` pattern that matches no unit, so that this unit has to wait, or null. A
   * pattern that matches the unit itself needs no other match.
   */
  unmatched({ name, requirements }: UnitSpec): string | null {
    const found = requirements.machineOf.find((word) => {
      const pattern = this.#patterns.get(word);
      const matches = pattern?.matches.size ?? this.#matchesOf(word).length;
      return matches === 0 && !(pattern?.glob ?? compileGlob(word)).matches(name);
    });
    return found ?? null;
  }

  /**
   * Has to be called for each unit that was added, changed or removed, after the map of specs was
   * updated.
   * @param before - the old spec
   */
  changed(name: string, before: UnitSpec | undefined): void {
    const words = this.#specs.get(name)?.requirements.machineOf ?? [];
    const wordsBefore = before?.requirements.machineOf ?? [];
    if (words.length === 0 && wordsBefore.length === 0) return;
    for (const word of wordsBefore) {
      const pattern = this.#patterns.get(word);
      pattern?.users.delete(name);
      if (pattern?.users.size === 0) this.#forget(word, pattern);
    }
    for (const word of words) this.#patternOf(word)?.users.add(name);
    this.#stale.add(name);
  }

  /** Has to be called when a unit's desired state changes to or from `inactive`. */
  setWanted(name: string, isWanted: boolean): void {
    if (isWanted === this.#wanted.has(name) || parseUnitName(name).isTemplate) return;
    this.#otherMatches.clear();
    if (isWanted) this.#wanted.add(name);
    else this.#wanted.delete(name);
    for (const { matches, users } of this.#index.matching(name)) {
      if (isWanted) matches.add(name);
      else matches.delete(name);
      for (const user of users) this.#stale.add(user);
    }
  }

  /** Applies all changes since the last call, and returns the units whose peers have changed. */
  refresh(): string[] {
    this.#matchFresh();
    const changed = [...this.#stale].filter((name) => this.#resolve(name));
    this.#stale.clear();
    return changed;
  }

  /** Returns null if the word is a plain unit name rather than a pattern. */
  #patternOf(word: string): Pattern | null {
    const known = this.#patterns.get(word);
    if (known !== undefined) return known;
    if (parseMachineOf(word).type === 'name') return null;
    const glob = compileGlob(word);
    const pattern = { glob, users: new Set<string>(), matches: new Set<string>() };
    this.#patterns.set(word, pattern);
    this.#index.add(pattern);
    (this.#fresh ??= new GlobIndex()).add(pattern);
    return pattern;
  }

  #forget(word: string, pattern: Pattern): void {
    this.#patterns.delete(word);
    this.#index.delete(pattern);
    this.#fresh?.delete(pattern);
  }

  /** Matches all new patterns in one pass over the units, because many may be added together. */
  #matchFresh(): void {
    if (this.#fresh === null) return;
    for (const name of this.#wanted) {
      for (const { matches } of this.#fresh.matching(name)) matches.add(name);
    }
    this.#fresh = null;
  }

  #resolve(name: string): boolean {
    const words = this.#specs.get(name)?.requirements.machineOf ?? [];
    const found = new Set(
      words.flatMap((word) => [...(this.#patterns.get(word)?.matches ?? [word])]),
    );
    // A pattern may match the unit itself.
    found.delete(name);
    const before = this.of(name);
    const now = [...found].sort();
    if (now.length === before.length && now.every((peer, i) => peer === before[i])) return false;
    for (const peer of before) this.#followers.set(peer, name, false);
    for (const peer of now) this.#followers.set(peer, name, true);
    if (now.length === 0) this.#peers.delete(name);
    else this.#peers.set(name, now);
    // Only a unit with followers can be in a cycle, so other changes keep the cache valid.
    if (this.#followers.sets.has(name) || this.#cycles?.has(name) === true) this.#cycles = null;
    return true;
  }

  #findCycles(): Cycles {
    const cycles = stronglyConnectedComponents(this.#peers.keys(), (name) => this.of(name));
    return new Map(cycles.flatMap((cycle) => cycle.map((name) => [name, cycle])));
  }
}
