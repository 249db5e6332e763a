import type { Revision } from '@muster/core/model/unit';
import type { Clock } from '@muster/core/runtime/clock';
import { InvalidInputError, StoreUnavailableError } from '@muster/core/runtime/errors';
import { MemoryLeases } from './memory-leases.ts';
import { MemoryMembers } from './memory-members.ts';
import { CompactedError, isInRange, eventKey, LeaseGoneError } from '../store/store.ts';
import type {
  Compare,
  Get,
  KeyEvent,
  RangePage,
  Store,
  StoredKey,
  Txn,
  TxnResult,
  Watch,
  WatchListener,
  WatchRange,
} from '../store/store.ts';

interface OpenWatch {
  readonly owner: string;
  readonly ranges: readonly WatchRange[];
  readonly listener: WatchListener;
  /** The index in the history of the next commit to deliver. */
  position: number;
  isPaused: boolean;
}

interface Commit {
  readonly revision: Revision;
  readonly events: readonly KeyEvent[];
}

interface MemoryStoreOptions {
  /** Leases end by this clock. Without a clock they last until a test ends them. */
  readonly clock?: Pick<Clock, 'monotonic'>;
  /**
   * Called with each change before the caller gets its response. `by` is the machine that made the
   * change, or null if a lease expired or a test wrote directly.
   */
  readonly onCommit?: (events: readonly KeyEvent[], revision: Revision, by: string | null) => void;
}

interface StoreBackup {
  readonly keys: readonly StoredKey[];
  readonly history: readonly Commit[];
  readonly revision: Revision;
}

/** The number of entries in the log of a new etcd before the first write. */
const firstEntries = 4;
const maxOps = 128;
/** The maximum number of revisions that etcd delivers in one response. */
const maxCommitsPerMessage = 1000;

/**
 * An etcd in memory that several machines share. It answers and delivers events in later
 * microtasks, in order.
 */
export class MemoryStore {
  readonly members = new MemoryMembers();
  readonly #options: MemoryStoreOptions;
  #revision: Revision = 1;
  #compacted: Revision = 0;
  /** The number of log entries minus the revision. See `RaftLogPosition`. */
  #surplus = firstEntries - 1;
  readonly #keys = new Map<string, StoredKey>();
  readonly #leases: MemoryLeases;
  readonly #watches = new Set<OpenWatch>();
  readonly #outages = new Set<string>();
  #isDown = false;
  #isReadableInOutage = false;
  /** All commits, including compacted ones, which are no longer delivered. */
  #history: Commit[] = [];
  /** The machine whose request is being executed, or null between requests. */
  #requester: string | null = null;

  constructor(options: MemoryStoreOptions = {}) {
    this.#options = options;
    this.#leases = new MemoryLeases(options.clock ?? null);
  }

  /** Returns the store as one machine reaches it. Outages can affect that machine alone. */
  connect(owner: string): Store {
    return {
      txn: (txn) => this.#answer(owner, () => this.#txn(txn)),
      grantLease: (ttlSeconds) => this.#answer(owner, () => this.#leases.grant(owner, ttlSeconds)),
      renewLease: (lease) =>
        this.#answer(owner, () => ({
          ttlSeconds: this.#leases.renew(lease),
          revision: this.#revision,
          sentAfterMs: 0,
        })),
      leaseLeft: (lease) => this.#answer(owner, () => this.#leases.left(lease)),
      revokeLease: (lease) => this.#answer(owner, () => this.#endLeases([lease])),
      logPosition: () =>
        this.#answer(owner, () => ({
          etcdCluster: 'memory',
          atLeast: this.#surplus,
          atMost: this.#surplus,
        })),
      compact: (revision) => this.#answer(owner, () => this.compact(revision)),
      watch: (ranges, listener) =>
        this.#watch({ owner, ranges, listener, position: 0, isPaused: false }),
      members: this.members.connect((read) => this.#answer(owner, read)),
      nearestMembers: () =>
        this.#isReadableInOutage ? [{ txn: async (txn) => this.#txn(txn) }] : [],
      close: () => Promise.resolve(),
    };
  }

  get revision(): Revision {
    return this.#revision;
  }

  /** The number of changes. Tests use it to check that a settled cluster writes nothing. */
  get writes(): number {
    return this.#history.length;
  }

  /** Starts or ends an outage, for all machines or one. Calls fail then, and watches break. */
  outage(isOn: boolean, machine?: string): void {
    this.#isReadableInOutage = false;
    if (machine === undefined) this.#isDown = isOn;
    else if (isOn) this.#outages.add(machine);
    else this.#outages.delete(machine);
    for (const watch of this.#watches) {
      if (this.#isUnreachable(watch.owner)) this.#break(watch, unavailable());
    }
  }

  /** Starts an outage in which one member still serves its own data. */
  loseMajority(): void {
    this.outage(true);
    this.#isReadableInOutage = true;
  }

  /** Makes every lease of this machine report one second left, until it is renewed. */
  letLeaseRunOut(machine: string): void {
    this.#leases.runOut(machine);
  }

  /** Ends all leases of this machine and removes their keys: its presence and its leadership. */
  expireLease(machine: string): void {
    this.#endLeases(this.#leases.of(machine));
  }

  /** Ends overdue leases and removes their keys. etcd does this every half second. */
  expireOverdue(): void {
    const ids = this.#leases.overdue();
    if (ids.length > 0) this.#endLeases(ids);
  }

  /** Gives all leases their full time to live and `extraMs`, as a new leader of etcd does. */
  renewAll(extraMs = 0): void {
    this.#leases.renewAll(extraMs);
  }

  /** Writes a key directly, without encoding, so that tests can store invalid records. */
  put(key: string, value: string): void {
    this.#txn({ success: [{ type: 'put', key, value, lease: null }] });
  }

  value(key: string): string | null {
    return this.#keys.get(key)?.value ?? null;
  }

  /** Replaces the store by a new, empty etcd. */
  wipe(): void {
    this.#keys.clear();
    this.#leases.clear();
    this.#history = [];
    this.#revision = 1;
    this.#surplus = firstEntries - 1;
    this.#compacted = 0;
    for (const watch of this.#watches) this.#break(watch, unavailable());
  }

  backup(): StoreBackup {
    return {
      keys: [...this.#keys.values()],
      history: [...this.#history],
      revision: this.#revision,
    };
  }

  /**
   * Replaces the store by a new etcd that was restored from a backup. Backups contain no leases.
   * @param bump - raises the revision and compacts everything before, as etcd 3.5 can do
   */
  restore({ keys, history, revision }: StoreBackup, bump = 0): void {
    this.wipe();
    for (const stored of keys) this.#keys.set(stored.key, stored);
    this.#history = [...history];
    this.#revision = revision + bump;
    this.#surplus = firstEntries - this.#revision;
    if (bump > 0) this.#compacted = this.#revision;
  }

  /** Discards revisions before this one. */
  compact(revision: Revision): void {
    this.#compacted = Math.max(this.#compacted, revision);
  }

  /** Breaks all watches, as a lost connection does. */
  breakWatches(): void {
    for (const watch of this.#watches) this.#break(watch, unavailable());
  }

  #isUnreachable(owner: string): boolean {
    return this.#isDown || this.#outages.has(owner);
  }

  async #answer<T>(owner: string, act: () => T): Promise<T> {
    await Promise.resolve();
    if (this.#isUnreachable(owner)) throw unavailable();
    this.#requester = owner;
    try {
      return act();
    } finally {
      this.#requester = null;
    }
  }

  #txn({ compare = [], success, failure = [] }: Txn): TxnResult {
    if (compare.length > maxOps || success.length > maxOps || failure.length > maxOps) {
      throw new InvalidInputError('etcd refused a write: too many operations');
    }
    const succeeded = compare.every((one) => this.#holds(one));
    const ops = succeeded ? success : failure;
    const written = new Set<string>();
    for (const op of ops) {
      if (op.type === 'get') continue;
      if (written.has(op.key)) throw new InvalidInputError('etcd refused a write: duplicate key');
      written.add(op.key);
      if (op.type !== 'put' || op.lease === null) continue;
      if (!this.#leases.has(op.lease))
        throw new LeaseGoneError('the lease does not exist any more');
      if (op.keepsLease && this.#keys.get(op.key)?.lease !== op.lease)
        throw new InvalidInputError('etcd refused a write: the key is not on that lease');
    }
    const revision = this.#revision + 1;
    const gets: RangePage[] = [];
    const events: KeyEvent[] = [];
    for (const op of ops) {
      if (op.type === 'get') gets.push(this.#get(op));
      else if (op.type === 'delete') events.push(...this.#delete(op.key, revision));
      else {
        const before = this.#keys.get(op.key) ?? null;
        const createRevision = before?.createRevision ?? revision;
        const { key, value, lease } = op;
        const stored = { key, value, lease, createRevision, modRevision: revision };
        this.#keys.set(key, stored);
        events.push({ type: 'put', stored, before });
      }
    }
    this.#commit(events);
    return { succeeded, revision: this.#revision, gets };
  }

  #get({ range, limit = 0, revision, newestFirst = false }: Get): RangePage {
    if (revision !== undefined && revision < this.#compacted) {
      throw this.#tooOld();
    }
    const found = this.#keysAt(revision ?? this.#revision)
      .filter(({ key }) => isInRange(range, key))
      .sort((a, b) => (newestFirst ? b.modRevision - a.modRevision : a.key < b.key ? -1 : 1));
    const keys = limit === 0 ? found : found.slice(0, limit);
    return { keys, more: keys.length < found.length, count: found.length };
  }

  #keysAt(revision: Revision): StoredKey[] {
    if (revision === this.#revision) return [...this.#keys.values()];
    const keys = new Map<string, StoredKey>();
    for (const commit of this.#history.filter((one) => one.revision <= revision)) {
      for (const event of commit.events) {
        if (event.type === 'put') keys.set(event.stored.key, event.stored);
        else keys.delete(event.key);
      }
    }
    return [...keys.values()];
  }

  #holds(compare: Compare): boolean {
    const stored = this.#keys.get(compare.key);
    switch (compare.target) {
      case 'create':
        return (stored?.createRevision ?? 0) === compare.equals;
      case 'mod':
        return (stored?.modRevision ?? 0) === compare.equals;
      case 'lease':
        return (stored?.lease ?? null) === compare.equals;
    }
  }

  #delete(key: string, modRevision: Revision): KeyEvent[] {
    const before = this.#keys.get(key);
    if (before === undefined) return [];
    this.#keys.delete(key);
    return [{ type: 'delete', key, modRevision, before }];
  }

  #endLeases(ids: readonly string[]): void {
    for (const id of ids) this.#leases.delete(id);
    const revision = this.#revision + 1;
    const lost = [...this.#keys.values()].filter(
      ({ lease }) => lease !== null && ids.includes(lease),
    );
    this.#commit(lost.flatMap(({ key }) => this.#delete(key, revision)));
  }

  #commit(events: readonly KeyEvent[]): void {
    if (events.length === 0) return;
    this.#revision += 1;
    this.#history.push({ revision: this.#revision, events });
    this.#options.onCommit?.(events, this.#revision, this.#requester);
    for (const watch of this.#watches) this.#deliver(watch);
  }

  #watch(watch: OpenWatch): Watch {
    let isClosed = false;
    queueMicrotask(() => {
      if (isClosed) return;
      if (this.#isUnreachable(watch.owner)) return watch.listener.failed(unavailable());
      if (watch.ranges.some(({ from }) => from < this.#compacted)) {
        return watch.listener.failed(this.#tooOld());
      }
      this.#watches.add(watch);
      watch.listener.opened(this.#revision);
      this.#deliver(watch);
    });
    return {
      pause: () => {
        watch.isPaused = true;
      },
      resume: () => {
        watch.isPaused = false;
        this.#deliver(watch);
      },
      close: () => {
        isClosed = true;
        this.#watches.delete(watch);
      },
    };
  }

  /** Delivers missed revisions as etcd does: many at once, one range after the other. */
  #deliver(watch: OpenWatch): void {
    queueMicrotask(() => {
      while (this.#watches.has(watch) && !watch.isPaused) {
        const commits = this.#history.slice(watch.position, watch.position + maxCommitsPerMessage);
        if (commits.length === 0) return;
        watch.position += commits.length;
        for (const [i, range] of watch.ranges.entries()) {
          this.#notify(watch, i, commitsInRange(range, commits));
        }
      }
    });
  }

  #notify(watch: OpenWatch, index: number, commits: readonly Commit[]): void {
    const newest = commits.at(-1);
    if (newest === undefined || !this.#watches.has(watch)) return;
    if (commits.some(({ revision }) => revision < this.#compacted)) {
      return this.#break(watch, this.#tooOld());
    }
    const withBefore = watch.ranges[index]?.withBefore === true;
    const delivered = commits.flatMap(({ revision, events }) => {
      const isKept = withBefore && revision > this.#compacted;
      return events.map((event) => (isKept ? event : withoutBefore(event, withBefore)));
    });
    watch.listener.events(index, delivered, newest.revision);
  }

  #tooOld(): CompactedError {
    const oldest = this.#compacted;
    return new CompactedError('etcd no longer keeps that revision', { oldest });
  }

  #break(watch: OpenWatch, error: Error): void {
    if (!this.#watches.delete(watch)) return;
    queueMicrotask(() => watch.listener.failed(error));
  }
}

/** Returns the commits that changed a range, with only the events of that range. */
function commitsInRange({ range, from }: WatchRange, commits: readonly Commit[]): Commit[] {
  return commits
    .filter(({ revision }) => revision >= from)
    .map(({ revision, events }) => ({
      revision,
      events: events.filter((event) => isInRange(range, eventKey(event))),
    }))
    .filter(({ events }) => events.length > 0);
}

/**
 * Removes an event's previous value, as etcd does for compacted revisions. If the watch requested
 * previous values, a new key still says that it did not exist before.
 */
function withoutBefore(event: KeyEvent, wasRequested: boolean): KeyEvent {
  const { before, ...rest } = event;
  return wasRequested && before === null ? event : rest;
}

function unavailable(): StoreUnavailableError {
  return new StoreUnavailableError('etcd does not answer (an outage was asked for)');
}
