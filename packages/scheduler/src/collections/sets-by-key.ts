/** A map from keys to sets, by default of names. Empty sets are removed. */
export class SetsByKey<T = string> {
  readonly #sets = new Map<string, Set<T>>();

  get sets(): ReadonlyMap<string, ReadonlySet<T>> {
    return this.#sets;
  }

  of(key: string): ReadonlySet<T> {
    return this.#sets.get(key) ?? none;
  }

  set(key: string, item: T, isIn: boolean): void {
    const set = this.#sets.get(key);
    if (isIn && set === undefined) this.#sets.set(key, new Set([item]));
    else if (isIn) set?.add(item);
    else if (set?.delete(item) === true && set.size === 0) this.#sets.delete(key);
  }
}

const none: ReadonlySet<never> = new Set();
