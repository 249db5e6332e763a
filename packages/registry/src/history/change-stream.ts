import type { ChangeBatch, RecordChange } from '@muster/core/interfaces/history';
import type { Revision } from '@muster/core/model/unit';
import { backoffMs } from '@muster/core/runtime/backoff';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import type { ParsedKeyOf, EtcdKeyBuilder } from '../records/keys.ts';
import type { RecordKind, RecordOf } from '../records/kind.ts';
import { recordKinds } from '../records/kinds.ts';
import type { RecordKindName, RecordKinds } from '../records/kinds.ts';
import type { HistoryEndDetector } from './history-end.ts';
import { CompactedError, eventRevision, eventKey } from '../store/store.ts';
import type { KeyEvent } from '../store/store.ts';
import { WatchReader } from './watch-reader.ts';
import type { StoreContext } from '../view/store-context.ts';

const maxRetryMs = 2000;
/** After this many keys, the stream yields to the event loop. */
const keysPerTurn = 100;

/**
 * Reads all changes from a revision on. After an interruption it checks the identity of the store
 * and continues after the last transaction that it has returned.
 */
export class ChangeStream {
  readonly #options: StoreContext;
  readonly #end: HistoryEndDetector | null;
  /** The first revision that was not returned yet. */
  #next: Revision;
  /** The number of interruptions in a row. */
  #failures = 0;
  #keysInTurn = 0;

  /** Starts at revision `from`. If `end` is null, the stream follows new changes forever. */
  constructor(options: StoreContext, from: Revision, end: HistoryEndDetector | null) {
    this.#options = options;
    this.#next = from;
    this.#end = end;
  }

  /**
   * Yields the changes until the end is reached or the signal aborts.
   * @throws {CompactedError} etcd has compacted the next changes.
   * @throws {StoreUntrustedError}
   */
  async *read(signal: AbortSignal): AsyncGenerator<ChangeBatch> {
    const { identity, clock, log } = this.#options;
    while (!signal.aborted && this.#end?.isReached() !== true) {
      try {
        if (this.#failures > 0) await identity.verify();
        yield* this.#watch(signal);
      } catch (error) {
        if (signal.aborted) return;
        const isOutage = error instanceof StoreUnavailableError;
        if (!isOutage || error instanceof CompactedError) throw error;
        this.#failures += 1;
        log.debug({ err: error, failures: this.#failures }, 'reading history was interrupted');
        await clock.sleep(backoffMs(this.#failures, 50, maxRetryMs), signal);
      }
    }
  }

  async *#watch(signal: AbortSignal): AsyncGenerator<ChangeBatch> {
    const { store, identity, keys, clock } = this.#options;
    const range = { range: keys.all, from: this.#next, withBefore: true };
    const opened = (revision: Revision): void => {
      // The member lags behind, or the store was restored. `verify` finds out which.
      if (revision < this.#next - 1) identity.verify().catch((error) => reader.fail(error));
    };
    const reader = new WatchReader({ store, range, clock, opened });
    const unsubscribe = identity.onChange(() => this.#failIfDistrusted(reader));
    const close = (): void => reader.close();
    signal.addEventListener('abort', close);
    if (signal.aborted) close();
    try {
      for (let read = await reader.next(); read !== null; read = await reader.next()) {
        this.#failures = 0;
        for (const [revision, transaction] of Map.groupBy(read.events, eventRevision)) {
          const batch = await this.#decode(revision, transaction);
          if (batch === null) return;
          yield batch;
          await this.#yieldIfDue(transaction.length);
          if (this.#end?.isReached() === true) return;
        }
        if (read.events.length === 0) yield this.#progress(read.revision);
      }
    } finally {
      reader.close();
      unsubscribe();
      signal.removeEventListener('abort', close);
    }
  }

  #failIfDistrusted(reader: WatchReader): void {
    try {
      this.#options.identity.assertTrusted();
    } catch (error) {
      reader.fail(error instanceof Error ? error : new Error(String(error)));
    }
  }

  /** Decodes one transaction. Returns null if it lies beyond the end of the stream. */
  async #decode(revision: Revision, events: readonly KeyEvent[]): Promise<ChangeBatch | null> {
    const { identity, keys } = this.#options;
    // A change of the `cluster` record may be a wipe of the store. An operator may have accepted
    // the store since that event, so the current record is checked.
    const isOfCluster = events.some((event) => eventKey(event) === keys.cluster);
    if (isOfCluster) await identity.verify();
    const changes = events.flatMap((event, index) => decode(keys, event, index) ?? []);
    if (this.#end?.take(revision, events) === false) return null;
    this.#next = revision + 1;
    identity.seen(revision);
    return { revision, changes };
  }

  /** Yields to the event loop now and then, because reading buffered events never waits. */
  async #yieldIfDue(keys: number): Promise<void> {
    this.#keysInTurn += keys;
    if (this.#keysInTurn < keysPerTurn) return;
    this.#keysInTurn = 0;
    await new Promise((resolve) => setImmediate(resolve));
  }

  #progress(revision: Revision): ChangeBatch {
    this.#next = Math.max(this.#next, revision + 1);
    return { revision: this.#next - 1, changes: [] };
  }
}

/** The type of a record's change, derived from the table in kinds.ts. */
type KindChange = {
  [K in RecordKindName]: RecordKinds[K] extends { hasEvents: true }
    ? ParsedKeyOf<K> & { index: number } & Record<
          'before' | 'after',
          RecordOf<RecordKinds[K]> | null
        >
    : never;
}[RecordKindName];

/**
 * Decodes one event. It returns null for kinds without events, keys of later versions, and changes
 * of records that did not parse before.
 * @throws {CompactedError} The event has no previous value, because etcd has compacted it.
 */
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
