import type {
  UnitAddressesWrite,
  CommitResult,
  Leadership,
  PlacementChange,
  RolloutWrite,
  RebootTaskWrite,
} from '@muster/core/interfaces/leadership';
import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import type { Digest } from '@muster/core/model/bundle';
import type { Brake, Leader } from '@muster/core/model/cluster';
import type { MachineLoss } from '@muster/core/model/machine';
import type { Maintenance } from '@muster/core/model/maintenance';
import type { Rebalance, RequestedMove } from '@muster/core/model/move';
import type { AlertState } from '@muster/core/model/notify';
import type { PackageUpdates } from '@muster/core/model/package-updates';
import type { Reachability } from '@muster/core/model/reachability';
import type { ChangeWrite } from '@muster/core/model/rolling-update';
import type { RouteHost } from '@muster/core/model/route';
import type { TimerWrite } from '@muster/core/model/timer';
import type { Revision } from '@muster/core/model/unit';
import type { KeptCopyRelease, KeptReleaseWrite } from '@muster/core/recovery/kept';
import type { Restore } from '@muster/core/recovery/restore';
import { hostCredentialName } from '@muster/core/routes/proxy-credentials';
import { Mutex } from '@muster/core/runtime/concurrency';
import { EtcdCredentialRegistry } from '../features/credential-registry.ts';
import {
  etcdTxnLimits,
  recordWrite,
  removalWrite,
  commitWritesInBatches,
} from '../records/conditional-writes.ts';
import type { ConditionalWrite, WriteOutcome } from '../records/conditional-writes.ts';
import { encodeRollingUpdate } from '../records/rolling-update-codec.ts';
import { encodeBrake, encodeLeader } from '../records/codec.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { encodeMaintenance } from '../records/maintenance-codec.ts';
import { encodeRequestedMoves, encodeRebalance } from '../records/move-codec.ts';
import { encodePackageUpdates } from '../records/package-codec.ts';
import { encodeNotified } from '../records/notify-codec.ts';
import { rolloutWrites } from '../records/project-writes.ts';
import { encodeReachability } from '../records/reachability-codec.ts';
import { encodeRestore, keptCopyReleaseWrite } from '../records/restore-codec.ts';
import { expectedBy, machineLossWrite, unitRecordWrite } from '../records/unit-writes.ts';
import { encodeRouteHost } from '../records/route-codec.ts';
import { encodeTimer } from '../records/timer-codec.ts';
import { encodeBundleReplicas } from '../records/bundle-codec.ts';
import { newNonce } from '../store/nonce.ts';
import { leaseRenewIntervalMs } from '../store/renewal-times.ts';
import { isPermissionDenied, put, remove } from '../store/store.ts';
import type { Compare } from '../store/store.ts';
import {
  unitAddressWrites,
  placementWrite,
  splitLargeWrite,
  txnOpCount,
} from './placement-writes.ts';
import { routeCertificateStore } from './certificate-store.ts';
import { grantLeaderLease } from './leader-lease.ts';
import type { LeaderLease, LeaderTtls } from './leader-lease.ts';
import type { StoreContext } from '../view/store-context.ts';

interface LeadershipOptions extends StoreContext {
  readonly fence: Revision;
  readonly lease: LeaderLease;
  /** The record that was stored under the `leader` key at the election. */
  readonly record: Pick<Leader, 'machine' | 'apiUrl' | 'at' | 'isCompactionRefused'>;
  readonly ttls: LeaderTtls;
  /** Is called if the leadership ends although it was neither given up nor closed. */
  readonly onLost: () => void;
  /** Aborts when the registry is closed. This ends the leadership. */
  readonly closing: AbortSignal;
}

/** The leadership ends early by this share of its lease, because etcd's clock may run faster. */
const marginShare = 1 / 6;
const retryMs = 250;

/**
 * Renews the leader's lease and makes its writes. The leadership expires by this process's own
 * clock, because etcd may be unreachable and unable to report that.
 */
export class EtcdLeadership implements Leadership {
  readonly fence: Revision;
  readonly certificates: Leadership['certificates'];
  readonly credentials: Leadership['credentials'];
  readonly #options: LeadershipOptions;
  readonly #lost = new AbortController();
  /** The leases that the `leader` key may be on. There are two while it moves to `#lease`. */
  readonly #held: Set<LeaderLease>;
  #lease: LeaderLease;
  #record: LeadershipOptions['record'];
  readonly #writing = new Mutex();

  constructor(options: LeadershipOptions) {
    this.#options = options;
    this.#lease = options.lease;
    this.#held = new Set([options.lease]);
    this.#record = options.record;
    this.fence = options.fence;
    this.certificates = routeCertificateStore(options, (change) => this.#one(change));
    this.credentials = new EtcdCredentialRegistry({
      keys: options.keys,
      identity: { read: (success) => options.store.txn({ success }) },
      write: async (change) => {
        const [outcome] = await this.#enqueueWrites([change]);
        return outcome?.type === 'written' ? outcome : { type: 'conflict' };
      },
    });
  }

  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  start(): void {
    const { closing } = this.#options;
    const close = (): void => this.#end('the registry was closed');
    if (closing.aborted) return close();
    closing.addEventListener('abort', close, { once: true });
    this.signal.addEventListener('abort', () => closing.removeEventListener('abort', close));
    void this.#renew(this.#lease);
    void this.#endWhenExpired();
  }

  async commit(changes: readonly PlacementChange[]): Promise<readonly CommitResult[]> {
    const results = await this.#writing.run(() => this.#commit(changes));
    if (results.includes('not-leader')) this.#lose('its fence no longer holds');
    return results;
  }

  async writeAddresses(changes: readonly UnitAddressesWrite[]): Promise<Revision | null> {
    const writes = changes.flatMap((change) => unitAddressWrites(this.#options.keys, change));
    const last = (await this.#enqueueWrites(writes)).at(-1);
    if (last === undefined) return 0;
    return last.type === 'written' ? last.revision : null;
  }

  async writeBrake(brake: Omit<Brake, 'modRevision'>, expect: Revision): Promise<CommitResult> {
    return this.#one(recordWrite(this.#options.keys.brake, expect, brake, encodeBrake));
  }

  async writeReachability(record: Reachability): Promise<CommitResult> {
    const key = this.#options.keys.reachability;
    return this.#one(recordWrite(key, record.modRevision, record, encodeReachability));
  }

  async writeRebalance(
    rebalance: Omit<Rebalance, 'modRevision'> | null,
    expect: Revision,
  ): Promise<CommitResult> {
    return this.#one(recordWrite(this.#options.keys.rebalance, expect, rebalance, encodeRebalance));
  }

  async writeMoves(moves: readonly RequestedMove[], expect: Revision): Promise<CommitResult> {
    const record = moves.length === 0 ? null : moves;
    return this.#one(recordWrite(this.#options.keys.moves, expect, record, encodeRequestedMoves));
  }

  async writeBundleReplicas(machines: readonly string[], expect: Revision): Promise<CommitResult> {
    return this.#one(
      recordWrite(this.#options.keys.keepers, expect, { machines }, encodeBundleReplicas),
    );
  }

  async writeNotified(record: AlertState, settings: Revision): Promise<Revision | null> {
    const { keys } = this.#options;
    const write = recordWrite(keys.notified, record.modRevision, record, encodeNotified);
    const expect = new Map(write.expect).set(keys.notify, settings);
    const [outcome] = await this.#enqueueWrites([{ ...write, expect }]);
    return outcome?.type === 'written' ? outcome.revision : null;
  }

  async writeRoute(
    host: string,
    record: Omit<RouteHost, 'modRevision'> | null,
    expect: Revision,
  ): Promise<CommitResult> {
    const { keys } = this.#options;
    const write = recordWrite(keys.route(host), expect, record, encodeRouteHost);
    if (record !== null) return this.#one(write);
    const name = hostCredentialName('issued', host);
    const ops = [...write.ops, remove(keys.credential(name)), remove(keys.credentialValue(name))];
    return this.#one({ ...write, ops });
  }

  async writeMaintenance(maintenance: Maintenance): Promise<CommitResult> {
    const key = this.#options.keys.maintenance(maintenance.machine);
    return this.#one(recordWrite(key, maintenance.modRevision, maintenance, encodeMaintenance));
  }

  async writeTask(change: RebootTaskWrite): Promise<CommitResult> {
    return this.#one(rebootTaskWrite(this.#options.keys, change));
  }

  async writePackageUpdates(updates: PackageUpdates): Promise<CommitResult> {
    const key = this.#options.keys.packages(updates.group);
    return this.#one(recordWrite(key, updates.modRevision, updates, encodePackageUpdates));
  }

  async writeRollout(step: RolloutWrite): Promise<CommitResult> {
    return this.#all(rolloutWrites(this.#options.keys, step));
  }

  async writeSurgeCopies(writes: readonly UnitWrite[]): Promise<CommitResult> {
    return this.#all(writes.map((write) => unitRecordWrite(this.#options.keys, write)));
  }

  async writeChanges(writes: readonly ChangeWrite[]): Promise<CommitResult> {
    const { keys } = this.#options;
    const changes = writes.map(({ name, expect, record }) =>
      recordWrite(keys.change(name), expect, record, encodeRollingUpdate),
    );
    return this.#all(changes);
  }

  async writeTimers(writes: readonly TimerWrite[]): Promise<CommitResult> {
    const { keys } = this.#options;
    const changes = writes.map(({ unit, expect, record }) =>
      recordWrite(keys.timer(unit), expect, record, encodeTimer),
    );
    return this.#all(changes);
  }

  async #all(changes: readonly ConditionalWrite[]): Promise<CommitResult> {
    const outcomes = await this.#enqueueWrites(changes);
    return outcomes.map(toResult).findLast((result) => result !== 'committed') ?? 'committed';
  }

  #one(change: ConditionalWrite): Promise<CommitResult> {
    return this.#all([change]);
  }

  async endLosses(losses: readonly MachineLoss[]): Promise<void> {
    await this.#enqueueWrites(
      losses.flatMap((loss) => removeMachineLossWrites(this.#options.keys, loss)),
    );
  }

  async endHold(
    restore: Restore,
    losses: readonly Omit<MachineLoss, 'modRevision'>[],
  ): Promise<CommitResult> {
    const { keys } = this.#options;
    const writes = losses.map((loss) => machineLossWrite(keys, { loss, expect: 0 }));
    const result = await this.#all(writes);
    if (result !== 'committed') return result;
    const over = { ...restore, hold: 'over' } as const;
    return this.#one(recordWrite(keys.restore, restore.modRevision, over, encodeRestore));
  }

  async writeReleases(
    add: readonly KeptReleaseWrite[],
    ended: readonly KeptCopyRelease[],
  ): Promise<Revision | null> {
    const { keys } = this.#options;
    const outcomes = await this.#enqueueWrites([
      ...add.map((release) => keptCopyReleaseWrite(keys, release)),
      ...ended.map((each) => removalWrite(keys.release(each.machine, each.unit), each.modRevision)),
    ]);
    if (outcomes.some(({ type }) => type === 'fenced')) return null;
    return outcomes.findLast((each) => each.type === 'written')?.revision ?? 0;
  }

  removeFiles(files: ReadonlyMap<string, Revision>): Promise<number> {
    return this.#remove('file', files);
  }

  removeBundles(bundles: ReadonlyMap<Digest, Revision>): Promise<number> {
    return this.#remove('tree', bundles);
  }

  async #remove(kind: 'file' | 'tree', revisions: ReadonlyMap<string, Revision>): Promise<number> {
    const keyOf = this.#options.keys[kind];
    const changes = [...revisions].map(([id, revision]) => removalWrite(keyOf(id), revision));
    const outcomes = await this.#enqueueWrites(changes);
    return outcomes.filter(({ type }) => type === 'written').length;
  }

  async compact(revision: Revision): Promise<'compacted' | 'refused'> {
    try {
      if (this.#isLeading()) await this.#options.store.compact(revision);
      return 'compacted';
    } catch (error) {
      if (isPermissionDenied(error)) return 'refused';
      throw error;
    }
  }

  async noteCompaction(isRefused: boolean): Promise<void> {
    const { record } = this.#options;
    this.#record = isRefused ? { ...record, isCompactionRefused: true } : record;
    await this.#writeRecord();
  }

  async useLease(length: 'usual' | 'extended'): Promise<void> {
    const { store, log, ttls } = this.#options;
    const isExtended = length === 'extended' && ttls.extendedTtlSeconds > ttls.ttlSeconds;
    if (!this.#isLeading()) return;
    try {
      if (this.#held.size === 1) {
        if (this.#lease.isExtended === isExtended) return;
        this.#lease = await grantLeaderLease(this.#options, ttls, isExtended);
        this.#held.add(this.#lease);
        void this.#renew(this.#lease);
      }
      if (!(await this.#writeRecord())) return this.#lose('its fence no longer holds');
      for (const former of this.#held) {
        if (former === this.#lease) continue;
        this.#held.delete(former);
        await store.revokeLease(former.id);
      }
    } catch (error) {
      log.debug({ err: error }, 'could not move the leadership to another lease');
    }
  }

  async resign(): Promise<void> {
    const { store, keys } = this.#options;
    if (this.#lost.signal.aborted) return;
    this.#end('it was given up');
    await store.txn({ compare: [this.#compare()], success: [remove(keys.leader)] });
    await store.revokeLease(this.#lease.id);
  }

  /** Returns false if this machine no longer leads. */
  #writeRecord(): Promise<boolean> {
    const { store, keys } = this.#options;
    return this.#writing.run(async () => {
      if (!this.#isLeading()) return false;
      const success = [put(keys.leader, encodeLeader(this.#record, newNonce()), this.#lease.id)];
      return (await store.txn({ compare: [this.#compare()], success })).succeeded;
    });
  }

  async #enqueueWrites(changes: readonly ConditionalWrite[]): Promise<readonly WriteOutcome[]> {
    const outcomes = await this.#writing.run(() => this.#write(changes));
    if (outcomes.some(({ type }) => type === 'fenced')) this.#lose('its fence no longer holds');
    return outcomes;
  }

  async #commit(changes: readonly PlacementChange[]): Promise<CommitResult[]> {
    const results: CommitResult[] = [];
    const at = this.#options.clock.now();
    let batch: ConditionalWrite[] = [];
    const flush = async (): Promise<void> => {
      results.push(...(await this.#write(batch)).map(toResult));
      batch = [];
    };
    for (const change of changes) {
      const whole = placementWrite(this.#options, change, at);
      if (txnOpCount(whole) <= etcdTxnLimits.maxOps) {
        batch.push(whole);
        continue;
      }
      await flush();
      results.push(toResult(await this.#writeInParts(whole)));
    }
    await flush();
    return results;
  }

  /**
   * Writes a change that is too large for one transaction, such as a global unit on many machines.
   * The placement record is written last. If the write stops halfway, the next plan finds the old
   * placement and repeats the change.
   */
  async #writeInParts(whole: ConditionalWrite): Promise<WriteOutcome> {
    let last: WriteOutcome = { type: 'fenced' };
    for (const part of splitLargeWrite(this.#options.keys, whole)) {
      const [outcome] = await this.#write([part]);
      last = outcome ?? { type: 'fenced' };
      if (last.type !== 'written') break;
    }
    return last;
  }

  async #write(changes: readonly ConditionalWrite[]): Promise<readonly WriteOutcome[]> {
    if (changes.length === 0) return [];
    // If the process was suspended, the timer that ends the leadership may not have fired yet.
    if (!this.#isLeading()) return changes.map(() => ({ type: 'fenced' }));
    const { store, keys } = this.#options;
    return commitWritesInBatches({ store, fence: this.#compare(), auditKey: keys.audit, changes });
  }

  #compare(): Compare {
    return { target: 'create', key: this.#options.keys.leader, equals: this.fence };
  }

  #endsAt(): number {
    const ends = [...this.#held].map(
      ({ renewedAt, ttlMs }) => renewedAt + ttlMs * (1 - marginShare),
    );
    return Math.min(...ends);
  }

  #isLeading(): boolean {
    return !this.#lost.signal.aborted && this.#options.clock.monotonic() < this.#endsAt();
  }

  async #endWhenExpired(): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#lost;
    while (this.#isLeading()) await clock.sleep(this.#endsAt() - clock.monotonic(), signal);
    this.#lose('it could not be renewed in time');
  }

  async #renew(lease: LeaderLease): Promise<void> {
    const { store, clock, ttls, log } = this.#options;
    const { signal } = this.#lost;
    const everyMs = leaseRenewIntervalMs(lease.isExtended ? ttls.ttlSeconds * 1000 : lease.ttlMs);
    // The extended lease is renewed as often as the usual one, and waits longer for a busy etcd.
    const deadlineMs = lease.isExtended ? lease.ttlMs / 2 : everyMs;
    // The TTL counts from the request, so a slow response must not delay the next renewal.
    const untilDueMs = (): number => Math.max(0, lease.renewedAt + everyMs - clock.monotonic());
    let pauseMs = untilDueMs();
    while (!signal.aborted) {
      await clock.sleep(pauseMs, signal);
      if (signal.aborted || !this.#held.has(lease)) return;
      const sentAt = clock.monotonic();
      try {
        const { ttlSeconds, sentAfterMs } = await store.renewLease(lease.id, deadlineMs);
        if (ttlSeconds === 0 && this.#held.has(lease)) return this.#lose('its lease is gone');
        lease.renewedAt = sentAt + sentAfterMs;
        pauseMs = untilDueMs();
      } catch (error) {
        log.debug({ err: error }, 'could not renew leadership');
        pauseMs = retryMs;
      }
    }
  }

  #lose(reason: string): void {
    if (!this.#lost.signal.aborted) this.#options.onLost();
    this.#end(reason);
  }

  #end(reason: string): void {
    if (this.#lost.signal.aborted) return;
    this.#options.log.info({ fence: this.fence, reason }, 'leadership ended');
    this.#lost.abort();
  }
}

function toResult({ type }: WriteOutcome): CommitResult {
  return ({ written: 'committed', conflict: 'conflict', fenced: 'not-leader' } as const)[type];
}

function rebootTaskWrite(
  keys: EtcdKeyBuilder,
  { record, machineRevision, group, lastCordon, packages, guard }: RebootTaskWrite,
): ConditionalWrite {
  const key = keys.maintenance(record.machine);
  const nonce = newNonce();
  const isEmpty = (record.cordon ?? record.task ?? record.futileReboots) === undefined;
  const packagesKey = keys.packages(group.name);
  return {
    expect: new Map([
      [key, record.modRevision],
      [keys.machine(record.machine), machineRevision],
      [keys.updates(group.name), group.modRevision],
      [keys.lastCordon, lastCordon],
      ...(packages ? [[packagesKey, packages.modRevision] as const] : []),
      ...expectedBy(keys, guard),
    ]),
    ops: [
      isEmpty ? remove(key) : put(key, encodeMaintenance(record, nonce)),
      put(keys.lastCordon, JSON.stringify({ nonce })),
      ...(packages ? [put(packagesKey, encodePackageUpdates(packages, nonce))] : []),
    ],
    nonce,
  };
}

/**
 * Returns the writes that remove a machine's `MachineLoss` record. The settings of a forgotten machine are
 * removed with it, but only if the machine is still absent.
 */
function removeMachineLossWrites(
  keys: EtcdKeyBuilder,
  { machine, isForgotten, modRevision }: MachineLoss,
): ConditionalWrite[] {
  const end = removalWrite(keys.loss(machine), modRevision);
  if (!isForgotten) return [end];
  const whole: ConditionalWrite = {
    expect: new Map([...end.expect, [keys.machine(machine), 0]]),
    ops: [
      ...end.ops,
      remove(keys.settings(machine)),
      remove(keys.maintenance(machine)),
      remove(keys.machineData(machine)),
    ],
    nonce: null,
  };
  return [whole, end];
}
