import { StoreFullError, StoreUnavailableError } from '@muster/core';
import type { Revision, StateReport } from '@muster/core';
import { encodeState } from '../records/state-codec.ts';
import { inFittingParts, maxLeasedPuts } from '../records/fitting-parts.ts';
import type { Keys } from '../records/keys.ts';
import { newNonce } from '../store/nonce.ts';
import type { Presence } from './presence.ts';
import { get, LeaseGoneError, oneKey, put, remove } from '../store/store.ts';
import type { Delete, Get, Page, Put, Store, TxnResult } from '../store/store.ts';

export interface StateWriterOptions {
  readonly store: Store;
  readonly keys: Keys;
  readonly machineId: string;
  readonly presence: Pick<Presence, 'session' | 'doubt'>;
}

/**
 * The last write of states by this process. The next one requires that no other write came after
 * it.
 */
interface LastWrite {
  readonly lease: string;
  readonly revision: Revision;
}

const statesPerTxn = 100;

/**
 * Writes the states of this machine in order. Each write changes the key `told/<machine>` and
 * compares the revision that the previous write left there. A write that was given up and arrives
 * late is therefore refused.
 */
export class StateWriter {
  readonly #options: StateWriterOptions;
  /** null: the last write was not answered, or there was none yet. */
  #last: LastWrite | null = null;
  /** The keys of the states in etcd, as far as they are known. They only decide the size of writes. */
  #stored = new Set<string>();
  /** The keys that the current sequence of writes has put on its lease. */
  readonly #leased = new Set<string>();

  constructor(options: StateWriterOptions) {
    this.#options = options;
  }

  /** See `AgentRegistry.publishedUnits`. */
  async units(): Promise<readonly string[]> {
    const { keys, machineId } = this.#options;
    const lease = this.#session();
    const [page] = await this.#startSequence(lease, [get(keys.range('state', machineId))]);
    this.#stored = new Set(page?.keys.map(({ key }) => key));
    return [...this.#stored].flatMap((key) => {
      const path = keys.path(key);
      return path.type === 'state' ? [path.unit] : [];
    });
  }

  /** See `AgentRegistry.publishStates`. */
  async publish(reports: ReadonlyMap<string, StateReport | null>): Promise<void> {
    const { keys, machineId } = this.#options;
    const lease = this.#session();
    const ops = [...reports].map(([unit, report]): Put | Delete => {
      const key = keys.state(machineId, unit);
      if (report === null) return remove(key);
      return put(key, encodeState(report), lease);
    });
    // This write contains no states. After it, every earlier write has either arrived or will be
    // refused.
    if (this.#last?.lease !== lease) await this.#startSequence(lease, []);
    for (const { key } of ops) this.#stored.add(key);
    const size = Math.min(statesPerTxn, maxLeasedPuts(this.#stored.size));
    for (const { type, key } of ops) if (type === 'delete') this.#leased.delete(key);
    for (const part of inFittingParts(ops, size)) {
      await this.#write(
        lease,
        part.map((op) => (this.#leased.has(op.key) ? { keepsLease: true, ...op } : op)),
      );
      for (const { type, key } of part) if (type === 'put') this.#leased.add(key);
    }
    for (const { type, key } of ops) if (type === 'delete') this.#stored.delete(key);
  }

  #session(): string {
    const lease = this.#options.presence.session();
    if (lease !== null) return lease;
    throw new StoreUnavailableError('this machine is not registered in etcd now');
  }

  /** Starts a new sequence of writes, without comparing what was written before. */
  async #startSequence(lease: string, reads: readonly Get[]): Promise<readonly Page[]> {
    const last = this.#last;
    this.#last = null;
    this.#leased.clear();
    try {
      return await this.#write(lease, reads);
    } catch (error) {
      // The last write was answered, so there is no late write that has to be refused.
      if (!(error instanceof StoreFullError) || last?.lease !== lease) throw error;
      return this.#writeWhileFull(last, reads);
    }
  }

  /** @returns the results of the reads among `ops` */
  async #write(lease: string, ops: readonly (Put | Delete | Get)[]): Promise<readonly Page[]> {
    const last = this.#last;
    this.#last = null;
    const value = JSON.stringify({ nonce: newNonce() });
    const told = { keepsLease: last?.lease === lease, ...put(this.#key, value, lease) };
    try {
      const result = await this.#send(lease, last, [...ops, told]);
      // An attempt whose answer was lost may have been applied.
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
  async #writeWhileFull(last: LastWrite, ops: readonly (Delete | Get)[]): Promise<readonly Page[]> {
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
    const follows = last === null ? null : { key: this.#key, equals: last.revision };
    const kept = ops.flatMap((op) => (op.type === 'put' && op.keepsLease ? op.key : []));
    const leased = [keys.machine(machineId), ...kept.filter((key) => key !== this.#key)];
    try {
      return await store.txn({
        compare: [
          ...leased.map((key) => ({ target: 'lease' as const, key, equals: lease })),
          ...(follows === null ? [] : [{ target: 'mod' as const, ...follows }]),
        ],
        success: ops,
        failure: [get(oneKey(this.#key)), ...ops.filter((op) => op.type === 'get')],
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
