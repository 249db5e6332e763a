import type { LeaseAge, MachineLeases } from '@muster/core';
import type { Keys } from '../records/keys.ts';
import { get, oneKey } from '../store/store.ts';
import type { Store } from '../store/store.ts';

/** etcd's limit of operations in one transaction. The leases that one finds are read in parallel. */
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
    for (let i = 0; i < machines.length; i += getsPerTxn) {
      const leases = await this.#leasesOf(machines.slice(i, i + getsPerTxn));
      await Promise.all(
        leases.map(async ({ machine, lease }) => {
          const left = await this.#store.leaseLeft(lease);
          if (left !== null) ages.set(machine, left);
        }),
      );
    }
    return ages;
  }

  async #leasesOf(
    machines: readonly string[],
  ): Promise<{ readonly machine: string; readonly lease: string }[]> {
    const keys = machines.map((machine) => this.#keys.machine(machine));
    const { gets } = await this.#store.txn({ success: keys.map((key) => get(oneKey(key))) });
    return machines.flatMap((machine, i) => {
      const lease = gets[i]?.keys[0]?.lease ?? null;
      return lease === null ? [] : [{ machine, lease }];
    });
  }
}
