import type { LeaseAge, MachineLeases } from '@muster/core';
import type { Keys } from '../records/keys.ts';
import { get, inChunks, oneKey } from '../store/store.ts';
import type { Store } from '../store/store.ts';

/** etcd's limit of operations per transaction. The leases of each batch are read in parallel. */
const getsPerTxn = 128;

/** Reads the leases of machines' presence records. Nothing is cached. */
export class StoreMachineLeases implements MachineLeases {
  readonly #store: Store;
  readonly #keys: Keys;

  constructor(store: Store, keys: Keys) {
    this.#store = store;
    this.#keys = keys;
  }

  async ages(machines: readonly string[]): Promise<ReadonlyMap<string, LeaseAge>> {
    const ages = new Map<string, LeaseAge>();
    for (const part of inChunks(machines, getsPerTxn)) {
      const reads = part.map((machine) => get(oneKey(this.#keys.machine(machine))));
      const { gets } = await this.#store.txn({ success: reads });
      await Promise.all(
        part.map(async (machine, i) => {
          const lease = gets[i]?.keys[0]?.lease ?? null;
          const left = lease === null ? null : await this.#store.leaseLeft(lease);
          if (left !== null) ages.set(machine, left);
        }),
      );
    }
    return ages;
  }
}
