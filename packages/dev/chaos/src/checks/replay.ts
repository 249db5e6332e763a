import type { RestoredStore, StoreChange } from '../evidence.ts';

/** The store after one transaction. */
export interface StoreMoment {
  readonly revision: number;
  readonly changed: readonly StoreChange[];
  /** The data with which the store began, if this is its first transaction after a restore. */
  readonly restored: RestoredStore | null;
  /** The leader's record before this transaction; null: there was no leader. */
  readonly ledBy: StoreChange | null;
  /** All records after the transaction, by key. Only valid until the next moment. */
  readonly records: ReadonlyMap<string, StoreChange>;
}

/** Replays a history, one transaction after the other. */
export function* replay(
  changes: readonly StoreChange[],
  restores: readonly RestoredStore[] = [],
): Generator<StoreMoment> {
  const records = new Map<string, StoreChange>();
  let changed: StoreChange[] = [];
  let last = 0;
  for (const [i, change] of changes.entries()) {
    changed.push(change);
    if (changes[i + 1]?.revision === change.revision) continue;
    const restored =
      restores.findLast(({ revision }) => last <= revision && revision < change.revision) ?? null;
    last = change.revision;
    if (restored !== null) records.clear();
    for (const each of restored?.records ?? []) records.set(each.key, each);
    const ledBy = records.get('leader') ?? null;
    for (const each of changed) {
      if (each.record === null) records.delete(each.key);
      else records.set(each.key, each);
    }
    yield { revision: change.revision, changed, restored, ledBy, records };
    changed = [];
  }
}
