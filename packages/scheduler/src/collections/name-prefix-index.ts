interface Options {
  /** Whether a name still exists. */
  readonly exists: (name: string) => boolean;
  /** How many new names are searched one by one before the list is sorted again. */
  readonly maxUnsorted?: number;
}

/** Finds names by prefix. A name that no longer exists may stay until the next sort. */
export class NamePrefixIndex {
  readonly #exists: (name: string) => boolean;
  readonly #maxUnsorted: number;
  #sorted: readonly string[] = [];
  #unsorted: string[] = [];
  /** The names of `#sorted` and `#unsorted`. */
  #known = new Set<string>();

  constructor(names: Iterable<string>, { exists, maxUnsorted = 1024 }: Options) {
    this.#exists = exists;
    this.#maxUnsorted = maxUnsorted;
    this.#known = new Set(names);
    this.#sort();
  }

  add(name: string): void {
    if (this.#known.has(name)) return;
    this.#known.add(name);
    this.#unsorted.push(name);
    if (this.#unsorted.length > this.#maxUnsorted) this.#sort();
  }

  /** Yields each name once, in no particular order. Some names may no longer exist. */
  *startingWith(start: string): Generator<string> {
    for (const name of this.#unsorted) if (name.startsWith(start)) yield name;
    for (let i = this.#find(start); this.#sorted[i]?.startsWith(start) === true; i += 1) {
      yield this.#sorted[i] ?? '';
    }
  }

  #sort(): void {
    this.#sorted = [...this.#known].filter(this.#exists).sort();
    this.#known = new Set(this.#sorted);
    this.#unsorted = [];
  }

  /** Binary search: the first position whose name is not less than `start`. */
  #find(start: string): number {
    let low = 0;
    let high = this.#sorted.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#sorted[middle] ?? '') < start) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
