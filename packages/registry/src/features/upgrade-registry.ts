import type { UnitWriteResult, UpgradeRegistry } from '@muster/core/interfaces/unit-registry';
import { isUpgraded, recordVersion, storeFormat } from '@muster/core/model/releases';
import { encodeClusterIdRecord, parseClusterIdRecord } from '../records/codec.ts';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import { encodeRunningRelease } from '../records/running-release-codec.ts';
import { recordOrNull } from '../records/kind.ts';
import { getKey, put } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';

export function createUpgradeRegistry(
  { identity, keys }: StoreContext,
  write: (change: ConditionalWrite) => Promise<UnitWriteResult>,
): UpgradeRegistry {
  return {
    raiseFormat: async (leader) => {
      const { gets, revision } = await identity.read([getKey(keys.cluster)]);
      const stored = gets[0]?.keys[0];
      const cluster = recordOrNull(stored && parseClusterIdRecord(stored));
      if (stored === undefined || cluster === null) return { type: 'conflict' };
      if (isUpgraded(cluster)) return { type: 'written', revision };

      return write({
        expect: new Map([[keys.cluster, stored.modRevision]]),
        whileExists: [{ key: keys.leader, createRevision: leader.createRevision }],
        ops: [put(keys.cluster, encodeClusterIdRecord(cluster.id, storeFormat))],
        nonce: null,
      });
    },
  };
}

const reportTtlSeconds = 15;

/**
 * Stores this machine's release for 15 s, so the caller has to repeat it. Each call takes a new
 * lease, which needs no state and also works after an outage or a restore. In an upgraded cluster,
 * this sends no request.
 */
export async function reportRelease(
  { store, identity, keys, machineId }: StoreContext & { readonly machineId: string },
  version: string,
): Promise<void> {
  if (identity.format() !== storeFormat) await identity.verify();
  if (identity.format() === storeFormat) return;

  const { lease } = await store.grantLease(reportTtlSeconds);
  const value = encodeRunningRelease({ version, recordVersion });
  await store.txn({
    compare: [identity.fence()],
    success: [put(keys.runningRelease(machineId), value, lease)],
  });
}
