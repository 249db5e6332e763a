import type { Machine } from '@muster/core/model/machine';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { parseMachine } from '../records/codec.ts';
import { createKeyBuilder } from '../records/keys.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { parseRestore } from '../records/restore-codec.ts';
import { get, put, getKey } from '../store/store.ts';
import type { Store } from '../store/store.ts';
import { recordOrNull } from '../records/kind.ts';

/** Reads what a server needs to notify absent machines. All methods throw as `Store.txn` does. */
export class RestoreNoticeReader {
  readonly #store: Store;
  readonly #keys: EtcdKeyBuilder;
  readonly #announcement: string;

  constructor(store: Store, prefix: string) {
    this.#store = store;
    this.#keys = createKeyBuilder(prefix);
    this.#announcement = `${prefix}/roster/announcement`;
  }

  /** Makes each leader from now on send the addresses of the servers to the absent machines. */
  async announce(): Promise<void> {
    await this.#store.txn({ success: [put(this.#announcement, '{}')] });
  }

  /**
   * Reads the reasons for notices: a restore, or that a server has ever changed its address.
   * @throws {InvalidInputError} if the restore record is damaged
   */
  async grounds() {
    const { gets, revision } = await this.#store.txn({
      success: [getKey(this.#keys.restore), getKey(this.#announcement)],
    });
    const stored = gets[0]?.keys[0];
    const parsed = stored && parseRestore(stored);
    if (parsed?.type === 'malformed') {
      throw new InvalidInputError(`etcd: ${this.#keys.restore} ${parsed.problem}`);
    }
    const isAnnounced = gets[1]?.keys[0] !== undefined;
    return { restore: parsed?.record ?? null, isAnnounced, revision };
  }

  /** Returns the machines that are registered now. */
  async machines(): Promise<readonly Machine[]> {
    const { gets } = await this.#store.txn({ success: [get(this.#keys.range('machine'))] });
    return (gets[0]?.keys ?? []).flatMap((stored) => {
      const path = this.#keys.path(stored.key);
      if (path.type !== 'machine') return [];
      return recordOrNull(parseMachine(path.machine, stored)) ?? [];
    });
  }
}
