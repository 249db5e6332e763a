/* musterd and its clients have to agree on these rules of lists. This file also runs in browsers. */

/** The timeout of a long poll, in which `newerThan` makes a list wait for a change. */
export const longPollTimeoutMs = 20_000;

/** The key of a row in each long list. The lists are sorted by it. */
export const listRowKeyFunctions = {
  machines: ({ id }: { readonly id: string }): string => id,
  units: ({ name }: { readonly name: string }): string => name,
  states: (row: { readonly unit: string; readonly machine: string }): string =>
    `${row.unit} ${row.machine}`,
};

interface Changes {
  readonly revision: number;
  /** The revision since which the rows have changed. Absent if the response has the whole list. */
  readonly since?: number;
  readonly gone?: readonly string[];
}

/** A client's cached list. It is kept up to date with the responses to `?since=`. */
export class ListCache<Row> {
  readonly #keyOf: (row: Row) => string;
  #rows: readonly Row[] = [];
  /** The value of `since` for the next request. */
  revision = 0;

  constructor(keyOf: (row: Row) => string) {
    this.#keyOf = keyOf;
  }

  /**
   * Merges the rows of a response into the cache.
   * @returns the whole list, which is the same array as before if nothing has changed
   */
  apply({ revision, since, gone = [] }: Changes, rows: readonly Row[]): readonly Row[] {
    this.revision = revision;
    if (since === undefined) this.#rows = rows;
    else if (rows.length + gone.length > 0) this.#rows = this.#merged(rows, gone);
    return this.#rows;
  }

  #merged(changed: readonly Row[], gone: readonly string[]): Row[] {
    const outdated = new Set([...gone, ...changed.map(this.#keyOf)]);
    const rest = changed.values();
    let next = rest.next();
    const merged: Row[] = [];
    for (const row of this.#rows) {
      const key = this.#keyOf(row);
      for (; !next.done && this.#keyOf(next.value) < key; next = rest.next())
        merged.push(next.value);
      if (!outdated.has(key)) merged.push(row);
    }
    return next.done ? merged : [...merged, next.value, ...rest];
  }
}
