import { stronglyConnectedComponents } from '@muster/core/runtime/strongly-connected';
import type { Glob } from '@muster/core/text/glob';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { SetsByKey } from '../collections/sets-by-key.ts';

/**
 * The graph of `Replaces=`: a replaced unit has to leave its machine. `Replaces=` has no effect
 * within a cycle, because those units would evict each other forever.
 */
export class ReplacementGraph {
  /** Units with `Replaces=`, sorted by name. */
  readonly replacers: readonly UnitSpec[];
  /** The groups of units that replace each other, sorted. */
  readonly cycles: readonly (readonly string[])[];
  /** For each unit name, the units that have exactly this name in `Replaces=`. */
  readonly #byName = new SetsByKey<UnitSpec>();
  /** For each pattern, the units that have it in `Replaces=`. */
  readonly #byGlob = new Map<string, { readonly glob: Glob; readonly users: UnitSpec[] }>();
  /** Maps each unit that is in a cycle to that cycle. */
  readonly #cycleOf = new Map<string, readonly string[]>();
  /** Caches the results of `replacersOf`. */
  readonly #replacersOf = new Map<string, readonly UnitSpec[]>();

  constructor(specs: ReadonlyMap<string, UnitSpec>) {
    this.replacers = [...specs.values()]
      // Templates never run.
      .filter(({ name, replaces }) => replaces.length > 0 && !parseUnitName(name).isTemplate)
      .sort((a, b) => (a.name < b.name ? -1 : 1));
    for (const replacer of this.replacers) {
      for (const glob of replacer.replaces) this.#add(glob, replacer);
    }
    this.cycles = this.#findCycles();
    for (const cycle of this.cycles) for (const unit of cycle) this.#cycleOf.set(unit, cycle);
  }

  /** Returns the `Replaces=` pattern by which `replacer` replaces the unit, or null. */
  patternFor(replacer: UnitSpec, unit: string): string | null {
    if (replacer.name === unit || this.#areInCycle(replacer.name, unit)) return null;
    return replacer.replaces.find((glob) => glob.matches(unit))?.pattern ?? null;
  }

  /** Returns the units that replace this one. The result is cached: each machine check needs it. */
  replacersOf(unit: string): readonly UnitSpec[] {
    if (this.replacers.length === 0) return [];
    return this.#replacersOf.getOrInsertComputed(unit, () => this.#findReplacersOf(unit));
  }

  /** Has to be called when a unit is gone, to clear its cache. */
  forget(unit: string): void {
    this.#replacersOf.delete(unit);
  }

  #findReplacersOf(unit: string): readonly UnitSpec[] {
    const found = new Set(this.#byName.of(unit));
    for (const { glob, users } of this.#byGlob.values()) {
      if (glob.matches(unit)) for (const user of users) found.add(user);
    }
    return [...found].filter(({ name }) => name !== unit && !this.#areInCycle(name, unit));
  }

  #add(glob: Glob, replacer: UnitSpec): void {
    if (glob.literal !== null) return this.#byName.set(glob.literal, replacer, true);
    this.#byGlob
      .getOrInsertComputed(glob.pattern, () => ({ glob, users: [] }))
      .users.push(replacer);
  }

  #areInCycle(a: string, b: string): boolean {
    const cycle = this.#cycleOf.get(a);
    return cycle !== undefined && cycle === this.#cycleOf.get(b);
  }

  /** Patterns are graph nodes too, so that a pattern shared by many units is matched only once. */
  #findCycles(): string[][] {
    const patternsOf = new Map(this.replacers.map((r) => [r.name, r.replaces]));
    const globNode = (glob: Glob): string => `/${glob.pattern}`;
    const successors = (node: string): string[] => {
      const globs = patternsOf.get(node);
      if (globs !== undefined) return globs.map((glob) => glob.literal ?? globNode(glob));
      const entry = this.#byGlob.get(node.slice(1));
      if (entry === undefined) return [];
      return [...patternsOf.keys()].filter((unit) => entry.glob.matches(unit));
    };
    return stronglyConnectedComponents(patternsOf.keys(), successors)
      .map((nodes) => nodes.filter((node) => patternsOf.has(node)))
      .filter((units) => units.length > 1)
      .sort((a, b) => ((a[0] ?? '') < (b[0] ?? '') ? -1 : 1));
  }
}
