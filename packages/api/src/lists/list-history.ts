/** Maps the key of each changed row to the new row, or to null if it was removed. */
type Changed<Row> = Map<string, Row | null>;

/** Older changes are forgotten beyond this many revisions, or this many rows. */
const maxSteps = 1000;
const maxRows = 10_000;

/** Remembers how a list has changed between the revisions at which clients have asked for it. */
export class ListDeltaHistory<Row> {
  readonly #keyOf: (row: Row) => string;
  #latest: { readonly revision: number; readonly rows: readonly Row[] } | null = null;
  #steps: { readonly from: number; readonly changed: Changed<Row> }[] = [];
  /** Revisions up to this one are ambiguous, because a restored etcd uses their numbers again. */
  #ambiguousUpTo = 0;

  constructor(keyOf: (row: Row) => string) {
    this.#keyOf = keyOf;
  }

  /** @param rows - sorted by key */
  add(revision: number, rows: readonly Row[]): void {
    const before = this.#latest;
    this.#latest = { revision, rows };
    if (before === null) return;
    const changed = difference(before.rows, rows, this.#keyOf);
    if (revision > before.revision) {
      this.#steps.push({ from: before.revision, changed });
      this.#trim();
    } else if (revision < before.revision || changed.size > 0) {
      this.#ambiguousUpTo = Math.max(this.#ambiguousUpTo, before.revision);
      this.#steps = [];
    }
  }

  /** Returns the changes since a revision, sorted by key, or null if the history lacks it. */
  since(revision: number): { readonly rows: Row[]; readonly gone: string[] } | null {
    if (revision <= this.#ambiguousUpTo) return null;
    if (revision === this.#latest?.revision) return { rows: [], gone: [] };
    const first = this.#steps.findIndex(({ from }) => from === revision);
    if (first === -1) return null;
    const newest = new Map(this.#steps.slice(first).flatMap(({ changed }) => [...changed]));
    const sorted = [...newest].sort(([a], [b]) => (a < b ? -1 : 1));
    return {
      rows: sorted.flatMap(([, row]) => (row === null ? [] : [row])),
      gone: sorted.flatMap(([key, row]) => (row === null ? [key] : [])),
    };
  }

  #trim(): void {
    let rows = this.#steps.reduce((sum, { changed }) => sum + changed.size, 0);
    while (rows > maxRows || this.#steps.length > maxSteps) {
      rows -= this.#steps.shift()?.changed.size ?? 0;
    }
  }
}

/** Diffs two sorted lists. Rows are compared before their keys, because most are equal. */
function difference<Row>(
  before: readonly Row[],
  after: readonly Row[],
  keyOf: (row: Row) => string,
): Changed<Row> {
  const changed: Changed<Row> = new Map();
  let at = 0;
  for (const row of after) {
    let old = before[at];
    let isKept = isSame(old, row);
    while (!isKept && old !== undefined && keyOf(old) <= keyOf(row)) {
      changed.set(keyOf(old), null);
      old = before[++at];
      isKept = isSame(old, row);
    }
    if (isKept) at += 1;
    else changed.set(keyOf(row), row);
  }
  for (const old of before.slice(at)) changed.set(keyOf(old), null);
  return changed;
}

/** Compares two values that JSON can represent. */
function isSame(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (!isObject(a) || !isObject(b)) return false;
  if (Array.isArray(a))
    return a.length === b['length'] && a.every((item, index) => isSame(item, b[index]));
  for (const key in a) if (!isSame(a[key], b[key])) return false;
  return Object.keys(a).length === Object.keys(b).length;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null;
}
