import type { ChangeBatch, RecordChange, Revision } from '@muster/core';
import type { ParsedKeyOf, EtcdKeyBuilder } from '../records/keys.ts';
import type { RecordKind, RecordOf } from '../records/kind.ts';
import { recordKinds } from '../records/kinds.ts';
import type { RecordKindName, RecordKinds } from '../records/kinds.ts';
import { CompactedError, eventRevision, eventKey } from '../store/store.ts';
import type { KeyEvent } from '../store/store.ts';

/** The type of a record's change, derived from the table in kinds.ts. */
type KindChange = {
  [K in RecordKindName]: RecordKinds[K] extends { hasEvents: true }
    ? ParsedKeyOf<K> & { index: number } & Record<
          'before' | 'after',
          RecordOf<RecordKinds[K]> | null
        >
    : never;
}[RecordKindName];

/** Groups events by transaction, in order. */
export function splitTransactions(events: readonly KeyEvent[]): readonly KeyEvent[][] {
  const transactions: KeyEvent[][] = [];
  let last: Revision = 0;
  for (const event of events) {
    const revision = eventRevision(event);
    if (revision === last) transactions.at(-1)?.push(event);
    else transactions.push([event]);
    last = revision;
  }
  return transactions;
}

/**
 * Decodes what one transaction did to the records. It omits kinds without events, keys of later
 * versions, and changes of records that did not parse before.
 * @param events - must include the previous values
 * @throws {CompactedError} An event has no previous value, because etcd has compacted it.
 */
export function decodeTransaction(
  keys: EtcdKeyBuilder,
  revision: Revision,
  events: readonly KeyEvent[],
): ChangeBatch {
  const changes = events.flatMap((event, index) => decode(keys, event, index) ?? []);
  return { revision, changes };
}

/** Decodes one event. Returns null if the history does not report such a change. */
function decode(keys: EtcdKeyBuilder, event: KeyEvent, index: number): RecordChange | null {
  if (event.before === undefined)
    throw new CompactedError('etcd has compacted the previous values');
  const key = eventKey(event);
  const path = keys.path(key);
  const kind: RecordKind | null = path.type === 'unknown' ? null : recordKinds[path.type];
  if (kind?.hasEvents !== true) return null;
  const was = event.before && kind.parse(path, event.before);
  const is = event.type === 'put' ? kind.parse(path, event.stored) : null;
  if (is?.type === 'malformed') return { index, type: 'corrupt', key, problem: is.problem };
  if (was?.type === 'malformed') return null;
  const change = {
    index,
    before: was?.record ?? null,
    after: is?.record ?? null,
    ...path,
  } as KindChange;
  if (change.type !== 'audit') return change;
  return change.after && { index, type: 'audit', entries: change.after };
}
