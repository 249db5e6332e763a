import type { LeaseAge } from '@muster/core/interfaces/machine-leases';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { inChunks, getKey } from '../store/store.ts';
import type { Store } from '../store/store.ts';

/** etcd's limit of operations per transaction. The leases of each batch are read in parallel. */
const getsPerTxn = 128;

/** Reads the time left on the leases of these machines' presence records. Nothing is cached. */
export async function readLeaseTimesLeft(
  store: Store,
  keys: EtcdKeyBuilder,
  machines: readonly string[],
): Promise<ReadonlyMap<string, LeaseAge>> {
  const ages = new Map<string, LeaseAge>();
  for (const part of inChunks(machines, getsPerTxn)) {
    const reads = part.map((machine) => getKey(keys.machine(machine)));
    const { gets } = await store.txn({ success: reads });
    await Promise.all(
      part.map(async (machine, i) => {
        const lease = gets[i]?.keys[0]?.lease ?? null;
        const left = lease === null ? null : await store.leaseLeft(lease);
        if (left !== null) ages.set(machine, left);
      }),
    );
  }
  return ages;
}
