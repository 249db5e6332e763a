import type { Glob } from '@muster/core/text/glob';
import { addCount } from './counts.ts';
import { SetsByKey } from './sets-by-key.ts';

/** Finds the items whose glob matches a name, trying only globs whose literal prefix fits. */
export class GlobIndex<T extends { readonly glob: Glob }> {
  /** The items, grouped by the literal prefix of their glob. */
  readonly #byStart = new SetsByKey<T>();
  /** For each prefix length, the number of different prefixes with that length. */
  readonly #lengths = new Map<number, number>();

  add(item: T): void {
    const start = literalPrefixOf(item.glob);
    if (this.#byStart.of(start).size === 0) addCount(this.#lengths, start.length, 1);
    this.#byStart.set(start, item, true);
  }

  delete(item: T): void {
    const start = literalPrefixOf(item.glob);
    if (!this.#byStart.of(start).has(item)) return;
    this.#byStart.set(start, item, false);
    if (this.#byStart.of(start).size === 0) addCount(this.#lengths, start.length, -1);
  }

  matching(name: string): T[] {
    const found: T[] = [];
    for (const length of this.#lengths.keys()) {
      if (length > name.length) continue;
      for (const item of this.#byStart.of(name.slice(0, length))) {
        if (item.glob.matches(name)) found.push(item);
      }
    }
    return found;
  }
}

/** Returns the part of a pattern before its first wildcard. */
export function literalPrefixOf({ pattern }: Glob): string {
  const wildcard = pattern.search(/[*?[\\]/);
  return wildcard === -1 ? pattern : pattern.slice(0, wildcard);
}
