import type { Glob } from '@muster/core';

/** Finds the items whose glob matches a name, trying only globs whose literal prefix fits. */
export class GlobIndex<T extends { readonly glob: Glob }> {
  /** The items, grouped by the literal prefix of their glob. */
  readonly #byStart = new Map<string, Set<T>>();
  /** For each prefix length, the number of different prefixes with that length. */
  readonly #lengths = new Map<number, number>();

  add(item: T): void {
    const start = literalPrefixOf(item.glob);
    const others = this.#byStart.get(start);
    if (others !== undefined) {
      others.add(item);
      return;
    }
    this.#byStart.set(start, new Set([item]));
    this.#lengths.set(start.length, (this.#lengths.get(start.length) ?? 0) + 1);
  }

  delete(item: T): void {
    const start = literalPrefixOf(item.glob);
    const others = this.#byStart.get(start);
    if (others?.delete(item) !== true || others.size > 0) return;
    this.#byStart.delete(start);
    const left = (this.#lengths.get(start.length) ?? 0) - 1;
    if (left > 0) this.#lengths.set(start.length, left);
    else this.#lengths.delete(start.length);
  }

  matching(name: string): T[] {
    const found: T[] = [];
    for (const length of this.#lengths.keys()) {
      for (const item of this.#byStart.get(name.slice(0, length)) ?? []) {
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
