import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { EtcdMaintenanceLock } from '@muster/core/recovery/server-health';
import { parseRecord } from '@muster/core/text/json-fields';
import { createKeyBuilder } from '../records/keys.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { encodeServerTurn } from '../records/maintenance-codec.ts';
import { newNonce } from '../store/nonce.ts';
import { put, remove, unchanged, getKey, readKey } from '../store/store.ts';
import type { Delete, Put, Store } from '../store/store.ts';
import { departureKey } from './roster.ts';
import type { Roster } from './roster.ts';
import { recordOrNull } from '../records/kind.ts';

/** Stores whose turn it is to restart or defragment etcd. All methods throw as `Store.txn`. */
export class MaintenanceTurnStore {
  readonly #store: Store;
  readonly #prefix: string;
  readonly #keys: EtcdKeyBuilder;

  constructor(store: Store, prefix: string) {
    this.#store = store;
    this.#prefix = prefix;
    this.#keys = createKeyBuilder(prefix);
  }

  /**
   * Gives a server its turn, unless the records behind the decision have changed or a server is
   * leaving. It changes `last-cordon`, so that a reboot step that was decided earlier fails.
   */
  async give(
    turn: Omit<EtcdMaintenanceLock, 'modRevision'>,
    snapshot: Pick<ClusterSnapshot, 'serverTurn' | 'lastCordon' | 'restore' | 'leader'>,
    roster: Pick<Roster, 'servers' | 'modRevision'>,
  ): Promise<boolean> {
    const keys = this.#keys;
    const mark = JSON.stringify({ nonce: newNonce() });
    const { succeeded, gets } = await this.#store.txn({
      compare: [
        { target: 'create', key: keys.leader, equals: snapshot.leader?.createRevision ?? 0 },
        unchanged(keys.serverTurn, snapshot.serverTurn?.modRevision),
        unchanged(keys.lastCordon, snapshot.lastCordon),
        unchanged(keys.restore, snapshot.restore?.modRevision),
        unchanged(`${this.#prefix}/roster/servers`, roster.modRevision),
        ...roster.servers.map(({ machine }) => unchanged(departureKey(this.#prefix, machine))),
      ],
      success: [put(keys.serverTurn, encodeServerTurn(turn)), put(keys.lastCordon, mark)],
      failure: [getKey(keys.lastCordon)],
    });
    return succeeded || gets[0]?.keys[0]?.value === mark;
  }

  /** Ends the turn. Like `fail`, this does nothing if the turn is already over. */
  end(turn: EtcdMaintenanceLock): Promise<void> {
    return this.#change(turn, remove(this.#keys.serverTurn));
  }

  fail(turn: EtcdMaintenanceLock, problem: string): Promise<void> {
    return this.#change(turn, put(this.#keys.serverTurn, encodeServerTurn({ ...turn, problem })));
  }

  /** Returns when a server last disarmed etcd's quota alarm, in ms since the epoch, or 0. */
  async disarmedAt(): Promise<number> {
    const stored = await readKey(this.#store, `${this.#prefix}/roster/disarmed`);
    return recordOrNull(stored && parseRecord(stored.value, (f) => f.amount('at'))) ?? 0;
  }

  async noteDisarmed(at: number): Promise<void> {
    const value = JSON.stringify({ at });
    await this.#store.txn({ success: [put(`${this.#prefix}/roster/disarmed`, value)] });
  }

  async #change({ modRevision }: EtcdMaintenanceLock, op: Put | Delete): Promise<void> {
    await this.#store.txn({ compare: [unchanged(op.key, modRevision)], success: [op] });
  }
}
