import type {
  ChangeTracker,
  ClusterSnapshot,
  ClusterView,
  DisplayView,
} from '@muster/core/interfaces/cluster-view';
import type { Revision } from '@muster/core/model/unit';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import { ChangedKeys } from './changed-keys.ts';
import { ClusterRecordCache } from './cluster-model.ts';
import type { ConnectivityTracker } from '../store/connectivity.ts';
import type { ParsedKey } from '../records/keys.ts';
import { Informer } from './informer.ts';
import type { WatchContext } from './informer.ts';
import { readLastKnownCluster } from './last-known.ts';
import type { LastKnownCluster } from './last-known.ts';
import type { Store } from '../store/store.ts';

interface SharedViewOptions extends WatchContext {
  readonly contact: Pick<ConnectivityTracker, 'onRevision' | 'unbrokenSince' | 'answeredAt'>;
  readonly nearestMembers?: Store['nearestMembers'];
  /** When etcd last answered an earlier process, in ms since the epoch. Null if that is unknown. */
  readonly answeredBefore?: number | null | undefined;
}

const idleMs = 60_000;
const idleCheckMs = 10_000;
/** How long `open` waits until the cluster has been read completely. */
const openTimeoutMs = 10_000;

/** A call with retries can take this long, so a shorter silence is not reported as an outage. */
const minSilenceMs = 5_000;
const silenceCheckMs = 250;

interface CachedCluster {
  readonly informer: Informer;
  readonly model: ClusterRecordCache;
  /**
   * The last snapshot that was returned. Null if records have changed since, even at its revision.
   */
  lastSnapshot: ClusterSnapshot | null;
  /** The state that was read from a single member of etcd while the informer could read nothing. */
  lastKnown: Promise<LastKnownCluster> | null;
}

/**
 * Caches the whole cluster once for all its users in this process. The cache is dropped after a
 * minute without listeners and reads, and loaded again when it is needed.
 */
export class SharedClusterView {
  readonly #options: SharedViewOptions;
  readonly #changed = new Listeners();
  /** Has one collector of changed keys for each open view whose owner calls `changed`. */
  readonly #collectors = new Set<ChangedKeys>();
  readonly #issued = new WeakSet<ClusterSnapshot>();
  readonly #closing = new AbortController();
  readonly #createdAt: number;
  #cached: CachedCluster | null = null;
  #lastUse = 0;
  #idling: Promise<void> = Promise.resolve();

  constructor(options: SharedViewOptions) {
    this.#options = options;
    this.#createdAt = options.clock.monotonic();
    options.identity.onChange(() => this.#changed.call());
  }

  /**
   * @throws {StoreUnavailableError} The cluster could not be read completely in time.
   * @throws {StoreUntrustedError}
   */
  async open(): Promise<ClusterView> {
    await this.#atLeast(1, openTimeoutMs);
    return this.#newView();
  }

  /** See `UnitRegistry.clusterForDisplay`. @throws as `open` */
  async openForDisplay(): Promise<DisplayView> {
    const cached = this.#use();
    const isRead = (): boolean => cached.informer.revision > 0;
    if (isRead()) return this.open();

    const over = new AbortController();
    const opening = this.open().finally(() => over.abort());
    const reading = this.#lastKnownInOutage(cached, over.signal);
    const first = await Promise.any([opening, reading]).catch(() => opening);
    if (!('holders' in first)) return first;

    this.#options.identity.assertTrusted();
    const live = this.#newView();
    const { snapshot, holders, since } = first;
    return {
      lastKnownHolders: holders,
      snapshot: () => (isRead() ? live.snapshot() : snapshot),
      silentSince: () => (isRead() ? live.silentSince() : since),
      atLeast: async (revision, timeoutMs) =>
        isRead() || revision > snapshot.revision ? live.atLeast(revision, timeoutMs) : snapshot,
      onChange: (listener) => live.onChange(listener),
    };
  }

  /** Waits until etcd counts as down, and then reads one member. It rejects if the signal aborts. */
  async #lastKnownInOutage(
    cached: CachedCluster,
    signal: AbortSignal,
  ): Promise<LastKnownCluster & { readonly since: number }> {
    const { clock, contact, nearestMembers, answeredBefore } = this.#options;
    let since = this.#silentSince();
    while (since === null) {
      await clock.sleep(silenceCheckMs, signal);
      signal.throwIfAborted();
      since = this.#silentSince();
    }
    if (contact.answeredAt() === null) since = Math.round(answeredBefore ?? since);

    cached.lastKnown ??= Promise.any(
      (nearestMembers?.() ?? []).map((member) => readLastKnownCluster(member, this.#options)),
    ).catch((error: unknown) => {
      cached.lastKnown = null;
      throw error;
    });
    return { ...(await cached.lastKnown), since };
  }

  #newView(): ClusterView {
    const subscriptions = new Set<Unsubscribe>();
    let collector: ChangedKeys | null = null;
    return {
      snapshot: () => this.#snapshot(),
      silentSince: () => this.#silentSince(),
      atLeast: (revision, timeoutMs) => this.#atLeast(revision, timeoutMs),
      refresh: (timeoutMs) => this.#use().informer.refresh(timeoutMs),
      onChange: (listener) => {
        const unsubscribe = this.#changed.add(listener);
        subscriptions.add(unsubscribe);
        return unsubscribe;
      },
      changed: () => {
        if (collector === null) this.#collectors.add((collector = new ChangedKeys()));
        return collector.take();
      },
      hasMachineChanged: (id) => collector?.hasMachine(id) ?? true,
      close: () => {
        for (const unsubscribe of subscriptions) unsubscribe();
        if (collector !== null) this.#collectors.delete(collector);
        return Promise.resolve();
      },
    };
  }

  trackChanges(): ChangeTracker {
    const collector = new ChangedKeys();
    this.#collectors.add(collector);
    return (snapshot) => (this.#issued.has(snapshot) ? collector.take() : null);
  }

  /** Whether the cache shows that a unit does not exist. False unless it is loaded and synced. */
  lacksUnit(name: string): boolean {
    return this.isLoaded() && this.#cached?.model.hasUnit(name) === false;
  }

  /** Whether the records are in memory, and their watch works. */
  isLoaded(): boolean {
    const isConnected = this.#options.contact.unbrokenSince() !== null;
    return isConnected && this.#cached?.informer.syncedSince != null;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#cached?.informer.close();
    await this.#idling;
  }

  #snapshot(): ClusterSnapshot {
    const cached = this.#use();
    const { informer, model, lastSnapshot } = cached;
    const { identity } = this.#options;
    identity.assertTrusted();
    const clusterId = identity.clusterId();
    if (informer.revision === 0 || clusterId === null) {
      throw new StoreUnavailableError('etcd: the cluster has not been read completely yet');
    }
    if (lastSnapshot?.revision === informer.revision && lastSnapshot.clusterId === clusterId)
      return lastSnapshot;
    cached.lastSnapshot = model.snapshot(informer.revision, clusterId);
    this.#issued.add(cached.lastSnapshot);
    return cached.lastSnapshot;
  }

  #silentSince(): number | null {
    const { contact, clock } = this.#options;
    if (contact.unbrokenSince() !== null) return null;
    const ms = clock.monotonic() - (contact.answeredAt() ?? this.#createdAt);
    return ms < minSilenceMs ? null : Math.round(clock.now() - ms);
  }

  async #atLeast(revision: Revision, timeoutMs: number): Promise<ClusterSnapshot> {
    const { identity } = this.#options;
    identity.assertTrusted();
    try {
      await this.#use().informer.atLeast(revision, timeoutMs);
    } catch (error) {
      identity.assertTrusted();
      throw error;
    }
    return this.#snapshot();
  }

  #use(): CachedCluster {
    this.#lastUse = this.#options.clock.monotonic();
    this.#cached ??= this.#startInformer();
    return this.#cached;
  }

  #startInformer(): CachedCluster {
    if (this.#closing.signal.aborted) throw new StoreUnavailableError('the registry is closed');
    const { keys, log } = this.#options;
    const model = new ClusterRecordCache(keys);
    for (const collector of this.#collectors) collector.addAll();
    const informer = new Informer({
      ...this.#options,
      ranges: [keys.all],
      apply: (changes) => {
        cached.lastSnapshot = null;
        cached.lastKnown = null;
        const collect = (path: ParsedKey): void => {
          for (const collector of this.#collectors) collector.add(path);
        };
        for (const { key, problem } of model.apply(changes, collect)) {
          log.warn({ key, problem }, 'a record in etcd does not parse; it is left alone');
        }
      },
    });
    informer.onChange(() => this.#changed.call());
    const cached: CachedCluster = { informer, model, lastSnapshot: null, lastKnown: null };
    informer.start();
    this.#idling = this.#idling.then(() => this.#closeWhenIdle(cached));
    return cached;
  }

  async #closeWhenIdle({ informer }: CachedCluster): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#closing;
    while (!signal.aborted) {
      if (this.#changed.size === 0 && clock.monotonic() - this.#lastUse >= idleMs) break;
      await clock.sleep(idleCheckMs, signal);
    }
    if (signal.aborted) return;
    this.#cached = null;
    await informer.close();
  }
}
