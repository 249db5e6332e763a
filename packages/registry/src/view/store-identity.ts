/*
 * How a machine decides whether to trust etcd.
 *
 * The agent stops each unit that has no assignment, so an etcd that was wiped, restored or replaced
 * would make it stop units that should run. Each machine therefore saves on its own disk what it
 * knows of its store: the id in the `cluster` key, the highest revision that it has seen, and the
 * position of etcd's raft log. A check compares etcd with that. The states are:
 *
 * - New: the machine has saved nothing. It joins the cluster that it finds in etcd, or creates the
 *   `cluster` key if there is none, and is then in the next state.
 * - Trusted: the last check has passed. The saved revision follows that of etcd.
 * - Untrusted: the `cluster` key is missing, damaged, of another cluster or in a newer format, or
 *   etcd is not the restored one that the machine expects, or `objection` gives a reason. The
 *   machine trusts etcd again as soon as a check passes.
 * - Untrusted until accepted: etcd's revision has gone back, or its raft log is another one, as
 *   after a restore. Later checks prove nothing, because a restored store soon passes the saved
 *   revision again, with other contents. So this state is saved too, and outlasts a restart.
 *
 * Nothing in this class leaves the last state. The saved identity has to be replaced, which happens
 * when an operator runs `musterctl accept`, or when the machine follows the notice of a restore
 * (docs/internals/recovery.md).
 *
 * These rules must always hold:
 *
 * - While etcd is untrusted, the snapshots of the agent and the leader throw. Without a snapshot
 *   there is no plan, so they change nothing.
 * - `read` checks the store in the same transaction that reads the data. A separate check could
 *   pass just before etcd is wiped, and the read would then return no keys.
 * - A write that includes `fence()` fails if the `cluster` key was deleted or created anew since
 *   the last check.
 * - A revision is compared with the one that was known before the request was sent. A watch may
 *   deliver a newer one meanwhile, and the response would then look like a restore.
 * - A revision or log position that is too low is read a second time before it counts, because etcd
 *   can briefly return old data when its leader changes.
 */

import type { EtcdIdentityRecord, EtcdIdentityStore } from '@muster/core/interfaces/local-state';
import { storeFormat } from '@muster/core/model/releases';
import type { Revision } from '@muster/core/model/unit';
import { isRestorePending } from '@muster/core/recovery/restore';
import type { Restore } from '@muster/core/recovery/restore';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { Mutex } from '@muster/core/runtime/concurrency';
import { StoreUntrustedError } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { manualPage } from '@muster/core/runtime/manual';
import { encodeClusterIdRecord, parseClusterIdRecord } from '../records/codec.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { parseRestore } from '../records/restore-codec.ts';
import { put, getKey } from '../store/store.ts';
import type { Compare, Get, RaftLogPosition, Store, StoredKey, TxnResult } from '../store/store.ts';
import { raftLogLowerBound, raftLogProblem, nextRaftLogIdentity } from './store-log.ts';
import { recordOrNull } from '../records/kind.ts';
import { newNonce } from '../store/nonce.ts';

const saveEveryMs = 10_000;

export interface StoreTrustOptions {
  readonly knownStore: EtcdIdentityStore;
  /**
   * An extra check, which runs whenever the store passes the basic ones. It returns a reason to
   * distrust the store, or null.
   */
  readonly objection?: (() => Promise<string | null>) | undefined;
  /** Whether muster runs this etcd. Each restore then changes its id, so its log is not needed. */
  readonly isEtcdManaged?: boolean | undefined;
}

interface StoreIdentityOptions extends StoreTrustOptions, ClockAndLog {
  readonly store: Store;
  readonly keys: EtcdKeyBuilder;
  /** See `ConnectivityTracker.interruptions`. Defaults to a constant 0. */
  readonly interruptions?: () => number;
}

type Acceptance = Pick<EtcdIdentityRecord, 'acceptedAt' | 'keepsNoUnits'>;

type KnownCluster = { -readonly [Field in keyof EtcdIdentityRecord]: EtcdIdentityRecord[Field] };

/** Is saved as the revision of a restored store, so that it stays untrusted after a restart. */
const neverTrusted = Number.MAX_SAFE_INTEGER;
const acceptRemedy = 'to go on with it, run "musterctl accept" as root on each machine';
const newerFormat = 'the cluster was upgraded to a later release of muster';
const foundBefore = 'an earlier check found that it was restored from a backup or is another one';

/** Returns the highest revision that a machine has acted on. */
export function lastActedOnRevision(known: Pick<KnownCluster, 'actedOn' | 'revision'>): Revision {
  return known.actedOn ?? (known.revision === neverTrusted ? 0 : known.revision);
}

/**
 * Checks that etcd holds the cluster that this machine belongs to. After etcd was wiped, restored
 * or replaced, missing assignments would otherwise make the agent stop all units.
 */
export class StoreIdentityCheck {
  readonly #options: StoreIdentityOptions;
  readonly #listeners = new Listeners();
  #known: KnownCluster | null = null;
  #isLoaded = false;
  #hasWarnedOfLog = false;
  /** The last check's reason for distrust, other than the `cluster` key and the raft log. */
  #objection: string | null = null;
  /** Create revision of the `cluster` key. Null if this process has not read the key yet. */
  #fence: Revision | null = null;
  #format: number | null = null;
  #distrust: StoreUntrustedError | null = null;
  /** The number of interruptions at the last check. */
  #interruptions = 0;
  #savedRevision: Revision = 0;
  #savedAt = Number.NEGATIVE_INFINITY;
  readonly #saving = new Mutex();

  constructor(options: StoreIdentityOptions) {
    this.#options = options;
  }

  /** Calls the listener when the store becomes trusted or untrusted. */
  onChange(listener: () => void): Unsubscribe {
    return this.#listeners.add(listener);
  }

  /** The highest revision that was seen. Null if the store is not trusted, or was not read yet. */
  revision(): Revision | null {
    return this.#distrust === null && this.#fence !== null ? (this.#known?.revision ?? null) : null;
  }

  /**
   * While this is false, the agent and the leader change nothing. It is true before the first
   * check.
   */
  isTrusted(): boolean {
    return this.#distrust === null;
  }

  clusterId(): string | null {
    return this.#known?.clusterId ?? null;
  }

  /** The format that the store had at the last `read`. Null before the first one. */
  format(): number | null {
    return this.#format;
  }

  /** Says when and how this machine has accepted the store. */
  acceptance(): Acceptance {
    return this.#known ?? {};
  }

  /** Returns the locally saved identity of the store, which needs no connection to etcd. */
  async known(): Promise<EtcdIdentityRecord | null> {
    await this.#load();
    return this.#known && { ...this.#known };
  }

  /** @throws {StoreUntrustedError} */
  assertTrusted(): void {
    if (this.#distrust !== null) throw this.#distrust;
  }

  /** Checks the store, unless that was done since the last interruption. @throws as `verify` */
  async ensure(): Promise<void> {
    const isSame = this.#interruptions === this.#countInterruptions();
    if (this.#fence === null || this.#distrust !== null || !isSame) await this.verify();
  }

  /**
   * Checks the store now. If neither this machine nor the store belongs to a cluster, it creates
   * the `cluster` key.
   * @throws {StoreUntrustedError}
   * @throws {StoreUnavailableError}
   */
  async verify(): Promise<void> {
    await this.read([]);
  }

  /**
   * Reads keys and checks the store in the same transaction, so that a wiped store does not answer
   * that they are missing. @throws as `verify`
   */
  async read(reads: readonly Get[]): Promise<Pick<TxnResult, 'gets' | 'revision'>> {
    await this.#load();
    // The known revision is taken first, as an event may arrive that is newer than the response.
    const floor = this.#known?.revision ?? 0;
    const { store, keys, log } = this.#options;
    const own = [getKey(keys.cluster), getKey(keys.restore)];
    const request = { success: [...own, ...reads] };
    let response = await store.txn(request);
    // etcd can briefly return old data when its leader changes (etcd pull request 21375). That looks
    // like a restore, which stops this machine until an operator accepts it, so it is confirmed.
    if (response.revision < floor && floor !== neverTrusted) {
      const fields = { known: floor, revision: response.revision };
      if (this.#distrust === null) log.warn(fields, 'etcd has returned an old revision');
      response = await store.txn(request);
    }
    const { gets, revision } = response;
    const interruptions = this.#countInterruptions();
    await this.#evaluate({ gets, revision }, floor);
    this.#interruptions = interruptions;
    return { gets: gets.slice(2), revision };
  }

  /**
   * Checks only the `cluster` key. That is enough while a watch is open, because the watch breaks
   * when another etcd takes over.
   * @throws as `verify`
   */
  async verifyRecord(): Promise<void> {
    const { store, keys } = this.#options;
    const floor = this.#known?.revision ?? 0;
    const { gets, revision } = await store.txn({ success: [getKey(keys.cluster)] });
    const stored = gets[0]?.keys[0] ?? null;
    if (this.#problemWith(stored, revision, floor) !== null) await this.verify();
    else this.assertTrusted();
  }

  /** Returns a compare for writes, which fails if the store was replaced after the last check. */
  fence(): Compare {
    return { target: 'create', key: this.#options.keys.cluster, equals: this.#fence ?? 0 };
  }

  /** Records that the trusted store has reached this revision. */
  seen(revision: Revision): void {
    const known = this.#known;
    if (known === null || this.#distrust !== null || revision <= known.revision) return;
    known.revision = revision;
    const { clock } = this.#options;
    if (clock.monotonic() - this.#savedAt >= saveEveryMs) this.#saveSoon(known);
  }

  /** Handles a change of the `cluster` key that a watch has delivered. */
  observe(stored: StoredKey | null): void {
    const floor = this.#known?.revision === neverTrusted ? neverTrusted : 0;
    this.#setProblem(this.#problemWith(stored, Number.POSITIVE_INFINITY, floor) ?? this.#objection);
    if (stored !== null && this.#distrust === null) this.#fence = stored.createRevision;
  }

  async close(): Promise<void> {
    if (this.#known !== null && this.#distrust === null) this.#saveSoon(this.#known);
    await this.#saving.idle();
  }

  async #load(): Promise<void> {
    if (this.#isLoaded) return;
    const known = await this.#options.knownStore.load();
    // A parallel call may have loaded it first and updated it since.
    if (this.#isLoaded) return;
    this.#isLoaded = true;
    this.#known = known && { ...known };
    this.#savedRevision = known?.revision ?? 0;
  }

  /** Decides whether to trust the store. `gets` begins with the keys `cluster` and `restore`. */
  async #evaluate(
    { gets, revision }: Pick<TxnResult, 'gets' | 'revision'>,
    floor: Revision,
  ): Promise<void> {
    const stored = gets[0]?.keys[0] ?? null;
    if (stored === null && this.#known === null) {
      await this.#createCluster();
      return;
    }
    const storedRestore = gets[1]?.keys[0];
    const restore = recordOrNull(storedRestore && parseRestore(storedRestore));
    const wanted = this.#known?.restore?.id;
    // The store from before a restore may still respond. That must not cause lasting distrust.
    const isOther = wanted !== undefined && restore?.id !== wanted;
    if (stored !== null && revision < floor && !isOther) this.#distrustForever();
    const basic = this.#problemWith(stored, revision, floor);
    if (isOther) this.#objection = `it is not the etcd of the restore ${wanted}`;
    else this.#objection = basic === null ? ((await this.#options.objection?.()) ?? null) : null;
    const problem = basic ?? this.#objection;
    const log = problem === null ? await this.#readLog(restore) : null;
    // A parallel check may have found a restore meanwhile.
    const lasting = this.#known?.revision === neverTrusted ? foundBefore : null;
    this.#setProblem(problem ?? log?.problem ?? lasting);
    this.assertTrusted();
    const cluster = stored && recordOrNull(parseClusterIdRecord(stored));
    if (cluster === null) return;
    this.#fence = cluster.createRevision;
    this.#format = cluster.format;
    const isFirst = this.#known === null;
    this.#known ??= { clusterId: cluster.id, revision, acceptedAt: revision, keepsNoUnits: true };
    if (restore !== null) this.#recordRestore(this.#known, restore);
    this.seen(revision);
    if (log !== null) this.#recordLog(this.#known, log.position);
    if (isFirst) await this.#saving.idle();
  }

  #recordRestore(known: KnownCluster, restore: Restore): void {
    const { id, firstRevision } = restore;
    const before = known.actedOn ?? (known.revision < firstRevision ? known.revision : 0);
    const actedOn = isRestorePending(restore) ? before : undefined;
    if (known.restore !== undefined && known.actedOn === actedOn) return;
    known.restore = { id, firstRevision };
    if (actedOn === undefined) delete known.actedOn;
    else known.actedOn = actedOn;
    this.#savedRevision = 0;
    this.#saveSoon(known);
  }

  /** Checks the raft log. It reveals a restore even if the restored store has a higher revision. */
  async #readLog(
    made: Restore | null,
  ): Promise<{ position: RaftLogPosition; problem: string | null }> {
    const { store, keys, log } = this.#options;
    // The known position is taken first, so that the one that is read cannot be older.
    const known = this.#known;
    // A restored store starts a new log, and its `restore` record has already identified it.
    const isNew = known === null || (known.restore !== undefined && known.log === undefined);
    const floor = isNew ? null : raftLogLowerBound(known);
    // The identity that 0.1 has stored has no log position. Then only this record reveals a restore.
    const isMissed = known !== null && !known.log && known.revision < (made?.firstRevision ?? 0);
    let position = await store.logPosition(keys.cluster);
    if (floor !== null && raftLogProblem(floor, position) !== null) {
      // As in `read`, a second request confirms it.
      log.warn({ known: floor, position }, 'etcd has returned an unexpected position of its log');
      const second = await store.logPosition(keys.cluster);
      if (second.atMost !== undefined) position = second;
    }
    if (position.atMost === undefined) this.#warnOfLog();
    if (floor === null) return { position, problem: null };
    const problem = isMissed ? 'it was restored from a backup' : raftLogProblem(floor, position);
    if (problem !== null) this.#distrustForever();
    return { position, problem };
  }

  #warnOfLog(): void {
    if (this.#hasWarnedOfLog || this.#options.isEtcdManaged === true) return;
    this.#hasWarnedOfLog = true;
    this.#options.log.warn(
      {},
      'etcd does not report its log to this musterd; a restore with a raised revision is recognised only if it has a new --initial-cluster-token',
    );
  }

  #recordLog(known: KnownCluster, position: RaftLogPosition): void {
    const isFirst = known.log === undefined;
    known.log = nextRaftLogIdentity(raftLogLowerBound(known), position);
    if (!isFirst) return;
    this.#savedRevision = 0;
    this.#saveSoon(known);
  }

  /**
   * Marks the store as untrusted until an operator accepts it, even after restarts. Otherwise a
   * restored store would be trusted again when its revision has passed the known one, although its
   * content differs.
   */
  #distrustForever(): void {
    if (this.#known === null || this.#known.revision === neverTrusted) return;
    this.#known.actedOn ??= this.#known.revision;
    this.#known.revision = neverTrusted;
    this.#saveSoon(this.#known);
  }

  /** Creates the `cluster` key, or adopts the key that another machine has created first. */
  async #createCluster(): Promise<void> {
    const { store, keys, log } = this.#options;
    const value = encodeClusterIdRecord(newNonce(), storeFormat);
    const { succeeded } = await store.txn({
      compare: [{ target: 'create', key: keys.cluster, equals: 0 }],
      success: [put(keys.cluster, value)],
    });
    if (succeeded) log.info({ key: keys.cluster }, 'made the cluster record of a new etcd');
    const answer = await store.txn({ success: [getKey(keys.cluster)] });
    // If the key is missing again, the store is being wiped. The next check decides.
    if (answer.gets[0]?.keys[0] !== undefined) await this.#evaluate(answer, 0);
    else throw new StoreUntrustedError(`etcd: ${keys.cluster} vanished right after it was made`);
  }

  #problemWith(stored: StoredKey | null, revision: Revision, floor: Revision): string | null {
    const { keys } = this.#options;
    if (stored === null) return `${keys.cluster} is missing: etcd was wiped or is another one`;
    const parsed = parseClusterIdRecord(stored);
    if (parsed.type === 'malformed') return `${keys.cluster} ${parsed.problem}`;
    const { id, format } = parsed.record;
    if (format > storeFormat) return newerFormat;
    if (this.#known !== null && id !== this.#known.clusterId) {
      return `it holds cluster ${id}, this machine belongs to ${this.#known.clusterId}`;
    }
    if (floor === neverTrusted) return foundBefore;
    if (revision < floor) {
      return `its revision went back from ${floor} to ${revision}: it was restored or is another one`;
    }
    return null;
  }

  #setProblem(problem: string | null): void {
    const before = this.#distrust;
    // Keep the original reason for distrust, which is more specific.
    if (before !== null && problem === foundBefore) return;
    const message = `etcd is not trusted: ${problem}; ${this.#remedyFor(problem)}`;
    if (problem === null) this.#distrust = null;
    else if (before?.message !== message) {
      this.#distrust = new StoreUntrustedError(message);
      this.#options.log.error({ problem }, 'etcd is not trusted; nothing is touched');
    }
    if ((before === null) !== (this.#distrust === null)) {
      if (problem === null) this.#options.log.info({}, 'etcd is trusted again');
      this.#listeners.call();
    }
  }

  #remedyFor(problem: string | null): string {
    if (problem === newerFormat) return 'upgrade muster on this machine';
    return problem === this.#objection
      ? `see ${manualPage('docs/guides/backup.md', { withPath: true })}`
      : acceptRemedy;
  }

  #countInterruptions(): number {
    return this.#options.interruptions?.() ?? 0;
  }

  #saveSoon(known: KnownCluster): void {
    const record = { ...known };
    const { revision } = record;
    const { knownStore, clock, log } = this.#options;
    if (revision === this.#savedRevision) return;
    this.#savedAt = clock.monotonic();
    this.#savedRevision = revision;
    this.#saving
      .run(() => knownStore.save(record))
      .catch((err: unknown) => {
        this.#savedRevision = 0;
        log.error({ err }, 'could not save which etcd this machine belongs to');
      });
  }
}
