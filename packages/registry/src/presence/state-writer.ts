import type { StateReport } from '@muster/core/interfaces/agent-registry';
import type { Revision } from '@muster/core/model/unit';
import { StoreFullError, StoreUnavailableError } from '@muster/core/runtime/errors';
import { encodeUnitState } from '../records/state-codec.ts';
import { chunksFittingTxn, maxPutsOnLease } from '../records/txn-chunks.ts';
import { newNonce } from '../store/nonce.ts';
import type { PresenceHeartbeat } from './presence.ts';
import { get, LeaseGoneError, put, remove, unchanged, getKey } from '../store/store.ts';
import type { Delete, Get, Put, RangePage, TxnResult } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';

interface StateWriterOptions extends Pick<StoreContext, 'store' | 'keys'> {
  readonly machineId: string;
  readonly presence: Pick<PresenceHeartbeat, 'session' | 'doubt'>;
}

/** This process's last write of states. The next write fails if another came in between. */
interface LastWrite {
  readonly lease: string;
  readonly revision: Revision;
}

const statesPerTxn = 100;

/**
 * Writes the unit states of this machine in order. Each write changes the key `told/<machine>` and
 * compares the revision that the previous write left there. A write that timed out and arrives late
 * is therefore refused.
 */
export class UnitStateWriter {
  readonly #options: StateWriterOptions;
  /** Null if the last write got no response, or if there was none yet. */
  #last: LastWrite | null = null;
  /** The state keys that are known to be on the lease. Each sequence of writes has its own set. */
  #leased = new Set<string>();

  constructor(options: StateWriterOptions) {
    this.#options = options;
  }

  /** Returns the units that have a state of this machine in etcd. */
  async units(): Promise<readonly string[]> {
    const { keys, machineId } = this.#options;
    const lease = this.#session();
    const [page] = await this.#startSequence(lease, [get(keys.range('state', machineId))]);
    const stored = page?.keys ?? [];
    for (const each of stored) if (each.lease === lease) this.#leased.add(each.key);
    return stored.flatMap(({ key }) => {
      const path = keys.path(key);
      return path.type === 'state' ? [path.unit] : [];
    });
  }

  /** Writes the states of units, and removes those whose report is null. */
  async publish(reports: ReadonlyMap<string, StateReport | null>): Promise<void> {
    const { keys, machineId } = this.#options;
    const lease = this.#session();
    // After this empty write, every earlier write has either arrived or will be refused.
    if (this.#last?.lease !== lease) await this.#startSequence(lease, []);
    const leased = this.#leased;
    const ops = [...reports].map(([unit, report]): Put | Delete => {
      const key = keys.state(machineId, unit);
      if (report === null) return remove(key);
      return { keepsLease: leased.has(key), ...put(key, encodeUnitState(report), lease) };
    });
    const added = ops.filter((op) => op.type === 'put' && !op.keepsLease).length;
    const maxAdded = maxPutsOnLease(leased.size + added);
    const size = added <= maxAdded ? statesPerTxn : Math.min(statesPerTxn, maxAdded);
    // Deleted keys are forgotten first, as a full etcd still gets the deletes of a failed write.
    for (const { type, key } of ops) if (type === 'delete') leased.delete(key);
    for (const part of chunksFittingTxn(ops, size)) {
      await this.#write(lease, part);
      for (const { type, key } of part) if (type === 'put') leased.add(key);
    }
  }

  #session(): string {
    const lease = this.#options.presence.session();
    if (lease !== null) return lease;
    throw new StoreUnavailableError('this machine is not registered in etcd now');
  }

  /** Starts a new sequence of writes, without comparing what was written before. */
  async #startSequence(lease: string, reads: readonly Get[]): Promise<readonly RangePage[]> {
    const last = this.#last;
    this.#last = null;
    this.#leased = new Set();
    try {
      return await this.#write(lease, reads);
    } catch (error) {
      // A full etcd refuses the new sequence. The old one can go on if its last write was answered.
      if (!(error instanceof StoreFullError) || last?.lease !== lease) throw error;
      return this.#writeWhileFull(last, reads);
    }
  }

  /** Sends one write of the sequence, and returns the results of the reads among `ops`. */
  async #write(lease: string, ops: readonly (Put | Delete | Get)[]): Promise<readonly RangePage[]> {
    const last = this.#last;
    this.#last = null;
    const value = JSON.stringify({ nonce: newNonce() });
    const told = { keepsLease: last?.lease === lease, ...put(this.#key, value, lease) };
    try {
      const result = await this.#send(lease, last, [...ops, told]);
      // An attempt whose response was lost may have been applied.
      const found = result.succeeded ? undefined : result.gets[0]?.keys[0];
      if (!result.succeeded && found?.value !== value) throw this.#lostRecordError();
      this.#last = { lease, revision: found?.modRevision ?? result.revision };
      return result.succeeded ? result.gets : result.gets.slice(1);
    } catch (error) {
      if (!(error instanceof StoreFullError) || last === null) throw error;
      const allowed = ops.filter((op) => op.type !== 'put');
      const pages = await this.#writeWhileFull(last, allowed);
      if (allowed.length < ops.length) throw error;
      return pages;
    }
  }

  /**
   * Writes while etcd is full: it then deletes and reads, but cannot update `told/<machine>`. A
   * delete that arrives late is harmless, because every put of a state changes that key, and the
   * delete is then refused.
   */
  async #writeWhileFull(
    last: LastWrite,
    ops: readonly (Delete | Get)[],
  ): Promise<readonly RangePage[]> {
    const result = await this.#send(last.lease, last, ops);
    if (!result.succeeded) throw this.#lostRecordError();
    this.#last = last;
    return result.gets;
  }

  /**
   * Applies the operations only if this machine is still registered. With `last`, no other write of
   * states may have followed it.
   */
  async #send(
    lease: string,
    last: LastWrite | null,
    ops: readonly (Put | Delete | Get)[],
  ): Promise<TxnResult> {
    const { store, keys, machineId } = this.#options;
    const kept = ops.flatMap((op) => (op.type === 'put' && op.keepsLease ? op.key : []));
    // `told/<machine>` needs no lease compare, because comparing its revision implies that.
    const leased = [keys.machine(machineId), ...kept.filter((key) => key !== this.#key)];
    try {
      return await store.txn({
        compare: [
          ...leased.map((key) => ({ target: 'lease' as const, key, equals: lease })),
          ...(last === null ? [] : [unchanged(this.#key, last.revision)]),
        ],
        success: ops,
        failure: [getKey(this.#key), ...ops.filter((op) => op.type === 'get')],
      });
    } catch (error) {
      if (error instanceof LeaseGoneError) throw this.#lostRecordError();
      throw error;
    }
  }

  get #key(): string {
    return this.#options.keys.told(this.#options.machineId);
  }

  #lostRecordError(): StoreUnavailableError {
    const { presence, machineId } = this.#options;
    presence.doubt();
    return new StoreUnavailableError(
      `the presence of ${machineId} in etcd no longer belongs to this musterd, or another process writes its states`,
    );
  }
}
