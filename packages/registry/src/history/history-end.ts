import type { Revision } from '@muster/core/model/unit';
import { get } from '../store/store.ts';
import type { KeyEvent, KeyRange, Store } from '../store/store.ts';

interface HistoryEndFacts {
  /** The reader gets the changes after this revision. */
  readonly after: Revision;
  /** The newest revision when the reader was opened. */
  readonly until: Revision;
  /** The newest mod revision among the keys that exist at `until`, or `after` if that is later. */
  readonly base: Revision;
  /** How many fewer keys exist at `until` than at `base`. */
  readonly removed: number;
}

/**
 * Decides when a reader that does not follow new changes has got everything. A watch never reports
 * that nothing more will come. Nor can the reader wait for the newest revision, which may belong to
 * another user of the same etcd.
 *
 * Instead the end follows from the keys. No key that still exists was written after `base`, so only
 * removals can follow. Their number is the difference between two key counts. A key that was
 * created and removed after `base` is not counted, and the reader may miss it. It has therefore
 * read up to the last transaction it got, not up to `until`.
 */
export class HistoryEndDetector {
  readonly #facts: HistoryEndFacts;
  #delivered: Revision;
  #removalsLeft: number;

  constructor(facts: HistoryEndFacts) {
    this.#facts = facts;
    this.#delivered = facts.after;
    this.#removalsLeft = facts.removed;
  }

  isReached(): boolean {
    const { base, until } = this.#facts;
    return this.#delivered >= until || (this.#delivered >= base && this.#removalsLeft === 0);
  }

  /** Counts a delivered transaction. Returns false if it lies beyond the end. */
  take(revision: Revision, events: readonly KeyEvent[]): boolean {
    const { base, until } = this.#facts;
    if (revision > until) return false;
    this.#delivered = revision;
    if (revision <= base) return true;
    for (const { type, before } of events) {
      if (type === 'delete') this.#removalsLeft -= 1;
      else if (before === null) this.#removalsLeft += 1;
    }
    return true;
  }
}

/**
 * Reads the key counts that tell when a reader has all changes from `after` to `until`.
 * @throws {CompactedError}
 * @throws {StoreUnavailableError}
 */
export async function findHistoryEnd(
  store: Store,
  range: KeyRange,
  { after, until }: { readonly after: Revision; readonly until: Revision },
): Promise<HistoryEndDetector> {
  const last = await store.txn({
    success: [get(range, { revision: until, limit: 1, newestFirst: true })],
  });
  const base = Math.max(after, last.gets[0]?.keys[0]?.modRevision ?? 0);
  const then = await store.txn({ success: [get(range, { revision: base, limit: 1 })] });
  const removed = (then.gets[0]?.count ?? 0) - (last.gets[0]?.count ?? 0);
  return new HistoryEndDetector({ after, until, base, removed });
}
