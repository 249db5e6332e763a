/*
 * How musterd keeps a copy of some key ranges of etcd in memory.
 *
 * The informer reads all keys at one revision, and then watches from the next one. It passes each
 * change to its owner, which keeps the parsed records. The informer itself keeps only the revisions
 * of each key, and for each range the first revision that it has yet to receive. The states are:
 *
 * - Reading: it reads all ranges, page by page at one revision, and passes on what differs from the
 *   cache. It begins in this state, and goes on to watching.
 * - Watching: it applies events in their order. `syncedSince` says since when the watch is open.
 * - Interrupted: a request or the watch has failed. After a pause it checks that etcd is still the
 *   same store (`store-identity.ts`), and resumes the watch of each range where that had stopped.
 *
 * It goes back to reading if resuming is impossible or unsafe: etcd has compacted the history, a
 * response was too large, the store was untrusted, or the watch keeps breaking at once. It also
 * does so when its owner asks, and after five minutes of watching, because etcd has been known to
 * lose events.
 *
 * A silent watch may be dead, or there may be nothing to report. So the informer notes the revision
 * in every response of etcd. If that stays ahead of a silent watch, it asks for the number of keys
 * and the newest revision of each range, which is one small request. It reads everything again only
 * if these differ from the cache and no event follows (`watch-lag.ts`).
 *
 * These rules must always hold:
 *
 * - The cache may be out of date, but a failure never empties it, and a read is applied only when
 *   all its pages have arrived. The agent would take a missing assignment as an order to stop.
 * - For the same reason, an informer with several ranges checks the `cluster` key before it applies
 *   a deletion. If etcd was wiped, the deletion of that key may arrive after the others.
 * - No event is applied twice: those from before a range's next revision are dropped.
 * - The ranges advance separately, so one may already show a transaction that another lacks.
 *   `revision` is that of the newest change, and only `completeTo` holds for all ranges.
 * - After the store was untrusted, the next read passes on every key, because the same revision can
 *   stand for different values in two stores.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Revision } from '@muster/core/model/unit';
import { backoffMs } from '@muster/core/runtime/backoff';
import { StoreUnavailableError, StoreUntrustedError } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import type { ConnectivityTracker } from '../store/connectivity.ts';
import { changesFromEvents, diffKeys } from './diff.ts';
import type { KeyChange, KeyRevisions } from './diff.ts';
import { readAllPages } from './read-pages.ts';
import { sleepUntilAborted } from '../store/sleep.ts';
import {
  ResponseTooLargeError,
  CompactedError,
  eventRevision,
  get,
  MemberUnavailableError,
} from '../store/store.ts';
import type { KeyEvent, KeyRange, RangePage } from '../store/store.ts';
import {
  newestKeyGetOp,
  isCheckPostponed,
  isWatchStalled,
  lagCheckPauseMs,
  matchesCachedRange,
  updateWatchLag,
} from './watch-lag.ts';
import type { WatchLag } from './watch-lag.ts';
import type { StoreContext } from './store-context.ts';

/** The dependencies for creating an informer. */
export interface WatchContext extends StoreContext {
  /** Reports the store's revision after every response, which reveals a lagging watch. */
  readonly contact: Pick<ConnectivityTracker, 'onRevision'>;
  /** Called after all ranges were read again. */
  readonly onRead?: (() => void) | undefined;
}

export interface InformerOptions extends WatchContext {
  /** The ranges do not overlap. One of them contains the `cluster` key. */
  readonly ranges: readonly KeyRange[];
  /**
   * Called with changes before any listener. The changes of one transaction in a range come
   * together. It must not throw.
   */
  readonly apply: (changes: readonly KeyChange[]) => void;
  /** Makes lag checks rarer while etcd is busy, for informers that every machine runs. */
  readonly backsOffWhenBusy?: boolean;
}

interface Batch {
  readonly range: number;
  readonly events: readonly KeyEvent[];
  readonly revision: Revision;
}

const resyncMs = 5 * 60_000;
const maxRetryMs = 2000;
/** A watch that breaks within this time does not count as resumed. */
const shortLivedMs = 1000;
/** After this many failed attempts to resume the watch, everything is read again. */
const maxResumes = 3;
const pageSize = 1000;
const untrustedRetryMs = 5000;
/** How long the event of a change may take to arrive after a read has shown the change. */
const maxDelayMs = 1000;
/** While responses take `responseMs`, a full read is postponed for up to `waitMs`. */
const overload = { responseMs: 1000, waitMs: 25_000, pollMs: 250 };

/** Caches some key ranges, like a Kubernetes informer. */
export class Informer {
  readonly #options: InformerOptions;
  readonly #entries = new Map<string, KeyRevisions>();
  readonly #changed = new Listeners();
  readonly #closing = new AbortController();
  /** For each range, the first revision that is not delivered yet. Empty before the first read. */
  #next: Revision[] = [];
  #revision: Revision = 0;
  #mustRead = true;
  /** The pending full read may wait for an overloaded etcd. */
  #mayWait = false;
  #wasUntrusted = false;
  /** The number of streams in a row that opened and broke at once. */
  #shortLived = 0;
  #pageSize = pageSize;
  /** Counts the full reads that have begun. `#lastRead` is the number of the last completed one. */
  #readsBegun = 0;
  #lastRead = 0;
  #lag: WatchLag | null = null;
  #deliveredAt = -Infinity;
  /** No lag check starts before this monotonic time in ms. Infinity while a check is running. */
  #noCheckUntil = -Infinity;
  /** The number of slow responses of the store in a row. */
  #slowResponses = 0;
  #syncedSince: number | null = null;
  #endStream: (() => void) | null = null;
  #running: Promise<void> = Promise.resolve();

  constructor(options: InformerOptions) {
    this.#options = options;
  }

  start(): void {
    const unsubscribe = this.#options.contact.onRevision((revision, tookMs) =>
      this.#onStoreRevision(revision, tookMs),
    );
    this.#running = this.#run(this.#closing.signal).finally(unsubscribe);
  }

  /** The newest revision that was applied in any range, or 0 before the first read. */
  get revision(): Revision {
    return this.#revision;
  }

  /** All ranges are complete up to this revision. It is 0 before the first read. */
  get completeTo(): Revision {
    return this.#next.length === 0 ? 0 : Math.min(...this.#next) - 1;
  }

  /** Whether one range is complete up to `revision`. It asks the store if that is not known. */
  async isCompleteTo(range: KeyRange, revision: Revision): Promise<boolean> {
    const { store, ranges } = this.#options;
    const index = ranges.findIndex((each) => isDeepStrictEqual(each, range));
    if ((this.#next[index] ?? Infinity) <= revision) {
      const answer = await store.txn({ success: [newestKeyGetOp(range)] });
      this.#isCurrent(index, answer.gets[0], answer.revision);
    }
    return (this.#next[index] ?? 0) > revision;
  }

  /** Asks the store whether the cache is current. Returns false if that remains unknown. */
  async isCurrent(): Promise<boolean> {
    const [since, known] = [this.#syncedSince, this.#revision];
    const result = since === null ? null : await this.#compareWithStore().catch(() => null);
    // If the watch has broken meanwhile, the response may have come from another store.
    if (result === null || since !== this.#syncedSince) return false;
    if (result.revision < known || result.late.length > 0) return false;
    this.#applyChanges([], result.revision);
    return true;
  }

  /** The monotonic time in ms since which the watch has been open. Null if it is not open. */
  get syncedSince(): number | null {
    return this.#syncedSince;
  }

  /** Calls the listener after changes were applied, and when the watch opens or breaks. */
  onChange(listener: () => void): () => void {
    return this.#changed.add(listener);
  }

  /**
   * Schedules a full read, and returns its number for `hasRead`.
   * @param mayWait - the read is postponed while etcd is overloaded, and no events arrive until then
   */
  resync({ mayWait = false } = {}): number {
    this.#mayWait = mayWait && (this.#mayWait || !this.#mustRead);
    this.#mustRead = true;
    this.#endStream?.();
    return this.#readsBegun + 1;
  }

  /** Whether this read or a later one has been completed. */
  hasRead(reading: number): boolean {
    return this.#lastRead >= reading;
  }

  /**
   * Waits until `revision` is applied.
   * @throws {StoreUnavailableError} on timeout, or when closed
   */
  async atLeast(revision: Revision, timeoutMs: number): Promise<void> {
    const isThere = (): boolean => this.#revision > 0 && this.#revision >= revision;
    if (await this.#waitUntil(isThere, timeoutMs / 2)) return;
    // The watch does not report a revision that changed only other keys, but a full read does.
    // It would only add to the load while the watch is catching up, or another read is running.
    const isDelivering = this.#options.clock.monotonic() - this.#deliveredAt < timeoutMs / 4;
    const isBusy = isDelivering || this.#readsBegun > this.#lastRead;
    if (this.#syncedSince !== null && !isBusy) this.resync();
    if (await this.#waitUntil(isThere, timeoutMs / 2)) return;
    const what =
      this.#revision === 0
        ? 'the cluster could not be read'
        : `revision ${revision} did not arrive (now at ${this.#revision})`;
    throw new StoreUnavailableError(
      `etcd: ${what} within ${timeoutMs} ms; most members of etcd have to run and reach each other, and "musterctl servers" shows which do`,
    );
  }

  /** Reads everything again. @throws {StoreUnavailableError} on timeout, or when closed */
  async refresh(timeoutMs: number): Promise<void> {
    const reading = this.resync();
    if (await this.#waitUntil(() => this.hasRead(reading), timeoutMs)) return;
    throw new StoreUnavailableError(`etcd: it could not be read again within ${timeoutMs} ms`);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
  }

  /** Waits for a condition. Returns false after the timeout, or if the informer was closed. */
  async #waitUntil(isTrue: () => boolean, timeoutMs: number): Promise<boolean> {
    if (isTrue()) return true;
    const done = new AbortController();
    const unsubscribe = this.onChange(() => {
      if (isTrue()) done.abort('done');
    });
    await sleepUntilAborted(this.#options.clock, timeoutMs, [done.signal, this.#closing.signal]);
    unsubscribe();
    return isTrue();
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, log, identity } = this.#options;
    let failures = 0;
    while (!signal.aborted) {
      try {
        if (this.#isReadPostponed()) await this.#waitWhileOverloaded(signal);
        if (this.#mustRead) await this.#tryRead();
        else await identity.verify();
        await this.#follow(signal);
        failures = 0;
      } catch (error) {
        if (signal.aborted) return;
        const began = this.#syncedSince;
        const hasLived = began !== null && clock.monotonic() - began > shortLivedMs;
        this.#setSynced(false);
        failures = hasLived ? 1 : failures + 1;
        if (hasLived) this.#shortLived = 0;
        else if (began !== null) this.#shortLived += 1;
        this.#adaptTo(error);
        // An open watch breaks whenever another member of etcd is used.
        const level = began !== null && error instanceof MemberUnavailableError ? 'debug' : 'warn';
        if (failures === 1) log[level]({ err: error }, 'watching etcd was interrupted');
        else log.debug({ err: error, failures }, 'watching etcd failed again');
        const isUntrusted = error instanceof StoreUntrustedError;
        const pause = isUntrusted ? untrustedRetryMs : backoffMs(failures, 50, maxRetryMs);
        await clock.sleep(pause, signal);
      }
    }
  }

  #isReadPostponed(): boolean {
    return this.#mayWait && this.#slowResponses > 1;
  }

  async #waitWhileOverloaded(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const end = clock.monotonic() + overload.waitMs;
    this.#setSynced(false);
    while (!signal.aborted && this.#isReadPostponed() && clock.monotonic() < end)
      await clock.sleep(overload.pollMs, signal);
  }

  #adaptTo(error: unknown): void {
    if (error instanceof ResponseTooLargeError) this.#pageSize = Math.max(10, this.#pageSize >> 1);
    if (error instanceof StoreUntrustedError) this.#wasUntrusted = true;
    const isLost = error instanceof CompactedError || error instanceof ResponseTooLargeError;
    if (isLost || this.#wasUntrusted || this.#shortLived > maxResumes) this.#mustRead = true;
  }

  async #tryRead(): Promise<void> {
    try {
      await this.#read();
    } catch (error) {
      this.#mustRead = true;
      throw error;
    }
  }

  /** Reads all ranges at one revision and applies the differences. */
  async #read(): Promise<void> {
    const { store, identity, ranges, keys } = this.#options;
    this.#mustRead = false;
    this.#mayWait = false;
    this.#readsBegun += 1;
    const reading = this.#readsBegun;
    const first = await identity.read(ranges.map((range) => get(range, { limit: this.#pageSize })));
    const pages = { ranges, revision: first.revision, limit: this.#pageSize };
    const fresh = await readAllPages(store, first.gets, pages);
    // The identity check has only just created the `cluster` key, so the read is repeated.
    if (!fresh.has(keys.cluster)) return this.#read();
    // If etcd was replaced by another store, equal revisions do not mean equal records.
    const trusted = this.#wasUntrusted ? new Map<string, KeyRevisions>() : this.#entries;
    const changes = diffKeys(trusted, this.#entries, fresh);
    this.#wasUntrusted = false;
    this.#shortLived = 0;
    this.#next = ranges.map(() => first.revision + 1);
    this.#options.onRead?.();
    this.#lastRead = reading;
    this.#applyChanges(changes, first.revision);
    this.#changed.call();
  }

  /** Applies events until the watch fails or everything has to be read again. */
  async #follow(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const end = new AbortController();
    const stop = (): void => end.abort();
    this.#endStream = stop;
    signal.addEventListener('abort', stop);
    if (this.#mustRead || signal.aborted) stop();
    try {
      await Promise.race([this.#stream(end.signal), clock.sleep(resyncMs, end.signal)]);
    } finally {
      stop();
      signal.removeEventListener('abort', stop);
      this.#endStream = null;
    }
    this.#mustRead = true;
  }

  /** Resolves when `end` aborts; rejects when the stream fails. */
  #stream(end: AbortSignal): Promise<void> {
    const { store, ranges } = this.#options;
    return new Promise((resolve, reject) => {
      if (end.aborted) return resolve();
      const deliver = this.#deliverer(end, reject);
      const watch = store.watch(
        ranges.map((range, i) => ({ range, from: this.#next[i] ?? 0 })),
        {
          opened: (revision) => {
            if (revision >= Math.max(...this.#next) - 1) return this.#setSynced(true);
            this.#mustRead = true;
            reject(new StoreUnavailableError('etcd: its revision went back'));
          },
          events: (range, events, revision) => deliver({ range, events, revision }),
          failed: reject,
        },
      );
      end.addEventListener('abort', () => {
        watch.close();
        resolve();
      });
    });
  }

  /** Returns a function that applies batches in order, and checks for a wipe before removals. */
  #deliverer(end: AbortSignal, fail: (error: unknown) => void): (batch: Batch) => void {
    const { identity, ranges, clock } = this.#options;
    const backlog: Batch[] = [];
    let isBusy = false;
    const deliver = async (batch: Batch): Promise<void> => {
      // Wiping the store removes the `cluster` key and all others at once, but a watch of several
      // ranges may deliver other removals first. The agent would then stop its units.
      const isRemoving = batch.events.some((event) => event.type === 'delete');
      if (ranges.length > 1 && isRemoving) await identity.verifyRecord();
      if (end.aborted) return;
      const next = this.#next[batch.range] ?? 0;
      this.#next[batch.range] = Math.max(next, batch.revision + 1);
      this.#deliveredAt = clock.monotonic();
      identity.seen(batch.revision);
      const fresh = batch.events.filter((event) => eventRevision(event) >= next);
      this.#applyChanges(changesFromEvents(fresh, this.#entries), batch.revision);
    };
    const drain = async (): Promise<void> => {
      if (isBusy) return;
      isBusy = true;
      for (let batch = backlog.shift(); batch !== undefined; batch = backlog.shift()) {
        await deliver(batch);
      }
      isBusy = false;
    };
    return (batch) => {
      backlog.push(batch);
      drain().catch(fail);
    };
  }

  /** Checks whether the watch lags behind the revision that the store has just reported. */
  #onStoreRevision(revision: Revision, tookMs: number): void {
    const { clock, backsOffWhenBusy = false } = this.#options;
    const now = clock.monotonic();
    this.#slowResponses = tookMs > overload.responseMs ? this.#slowResponses + 1 : 0;
    if (this.#next.length === 0 || this.#noCheckUntil === Infinity) return;
    this.#lag = updateWatchLag(this.#lag, { revision, completeTo: this.completeTo, now });
    if (now < this.#noCheckUntil || !isWatchStalled(this.#lag, now, this.#deliveredAt)) return;
    if (backsOffWhenBusy && isCheckPostponed(this.#lag, { revision, tookMs, now })) return;
    this.#lag = null;
    this.#noCheckUntil = Infinity;
    void this.#checkForMissed().then((isCurrent) => {
      const end = clock.monotonic();
      this.#noCheckUntil = isCurrent && backsOffWhenBusy ? end + lagCheckPauseMs(end - now) : now;
    });
  }

  /** Reads everything again if the watch has missed changes. Returns true if it was up to date. */
  async #checkForMissed(): Promise<boolean> {
    const { clock, log } = this.#options;
    const askedAt = clock.monotonic();
    try {
      const { late, revision } = await this.#compareWithStore();
      if (late.length === 0) return true;
      const before = [...this.#next];
      // The events of a slow etcd are late too, and a full read would slow it further.
      const slowMs = lagCheckPauseMs(clock.monotonic() - askedAt) / 4;
      await clock.sleep(maxDelayMs + slowMs, this.#closing.signal);
      const isWatchStalled = late.some((i) => this.#next[i] === before[i]);
      if (this.#closing.signal.aborted || !isWatchStalled) return false;
      log.warn({ revision }, 'a watch of etcd has missed changes: everything is read again');
      this.resync();
    } catch (error) {
      log.debug({ err: error }, 'could not check whether the watch of etcd has missed changes');
    }
    return false;
  }

  /** Returns the indexes of the ranges whose cache differs from the store. */
  async #compareWithStore(): Promise<{ late: number[]; revision: Revision }> {
    const { store, ranges } = this.#options;
    const { gets, revision } = await store.txn({ success: ranges.map(newestKeyGetOp) });
    const late = ranges.flatMap((_, i) => (this.#isCurrent(i, gets[i], revision) ? [] : [i]));
    return { late, revision };
  }

  /** Whether the cache of a range is current. If so, it is marked as complete up to `revision`. */
  #isCurrent(index: number, page: RangePage | undefined, revision: Revision): boolean {
    const range = this.#options.ranges[index];
    const next = this.#next[index] ?? 0;
    if (range === undefined || page === undefined || next > revision) return true;
    if (!matchesCachedRange(page, range, this.#entries)) return false;
    this.#next[index] = revision + 1;
    return true;
  }

  #applyChanges(changes: readonly KeyChange[], revision: Revision): void {
    const { apply, identity, keys } = this.#options;
    for (const { key, stored } of changes) {
      if (stored === null) this.#entries.delete(key);
      else {
        const { createRevision, modRevision } = stored;
        this.#entries.set(key, { createRevision, modRevision });
      }
    }
    const isProgress = revision > this.#revision;
    this.#revision = Math.max(this.#revision, revision);
    const cluster = changes.findLast((change) => change.key === keys.cluster);
    if (cluster !== undefined) identity.observe(cluster.stored);
    if (changes.length > 0) apply(changes);
    if (changes.length > 0 || isProgress) this.#changed.call();
  }

  #setSynced(isSynced: boolean): void {
    if (isSynced === (this.#syncedSince !== null)) return;
    this.#syncedSince = isSynced ? this.#options.clock.monotonic() : null;
    this.#changed.call();
  }
}
