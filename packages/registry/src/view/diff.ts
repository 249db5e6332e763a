import type { Revision } from '@muster/core/model/unit';
import type { KeyEvent, StoredKey } from '../store/store.ts';

/** A change of one key. `stored` is null if the key was removed. */
export interface KeyChange {
  readonly key: string;
  readonly stored: StoredKey | null;
}

export type KeyRevisions = Pick<StoredKey, 'createRevision' | 'modRevision'>;

/**
 * Returns the changes that turn `before` into `after`. A key counts as unchanged if `trusted`
 * has it with the same create and mod revision. `trusted` is normally `before`. It is empty after
 * etcd was replaced, because equal revisions then do not mean equal values.
 */
export function diffKeys(
  trusted: ReadonlyMap<string, KeyRevisions>,
  before: ReadonlyMap<string, KeyRevisions>,
  after: ReadonlyMap<string, StoredKey>,
): KeyChange[] {
  const changes: KeyChange[] = [];
  for (const key of before.keys()) if (!after.has(key)) changes.push({ key, stored: null });
  for (const [key, stored] of after) {
    const known = trusted.get(key);
    if (known?.modRevision !== stored.modRevision) changes.push({ key, stored });
    else if (known.createRevision !== stored.createRevision) changes.push({ key, stored });
  }
  return changes;
}

/**
 * Returns the changes that events make to the known entries. Events that an earlier read has
 * already shown are left out.
 */
export function changesFromEvents(
  events: readonly KeyEvent[],
  entries: ReadonlyMap<string, KeyRevisions>,
): KeyChange[] {
  // A watch that catches up delivers many revisions at once. A key may be created and removed among
  // them.
  const seen = new Map<string, Revision>();
  const known = (key: string): Revision => seen.get(key) ?? entries.get(key)?.modRevision ?? 0;
  return events.flatMap((event): KeyChange[] => {
    if (event.type === 'delete') {
      const { key } = event;
      const isThere = known(key) > 0;
      seen.set(key, 0);
      return isThere ? [{ key, stored: null }] : [];
    }
    const { key, modRevision } = event.stored;
    if (modRevision <= known(key)) return [];
    seen.set(key, modRevision);
    return [{ key, stored: event.stored }];
  });
}
