import { isUpgraded, recordVersion, storeFormat } from '@muster/core';
import type { UnitWriteResult, UpgradeRegistry } from '@muster/core';
import { encodeClusterIdRecord, parseClusterIdRecord } from '../records/codec.ts';
import { removalWrite } from '../records/conditional-writes.ts';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import { encodeInstalledRelease } from '../records/installed-release-codec.ts';
import { recordOrNull } from '../records/kind.ts';
import { getKey, put, unchanged } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';

export function createUpgradeRegistry(
  { identity, keys }: StoreContext,
  write: (changes: readonly ConditionalWrite[]) => Promise<readonly UnitWriteResult[]>,
): UpgradeRegistry {
  return {
    raiseFormat: async (leader) => {
      const { gets, revision } = await identity.read([getKey(keys.cluster)]);
      const stored = gets[0]?.keys[0];
      const cluster = recordOrNull(stored && parseClusterIdRecord(stored));
      if (stored === undefined || cluster === null) return { type: 'conflict' };
      if (isUpgraded(cluster)) return { type: 'written', revision };

      const [result] = await write([
        {
          expect: new Map([[keys.cluster, stored.modRevision]]),
          whileExists: [{ key: keys.leader, createRevision: leader.createRevision }],
          ops: [put(keys.cluster, encodeClusterIdRecord(cluster.id, storeFormat))],
          nonce: null,
        },
      ]);
      return result ?? { type: 'conflict' };
    },
    removeReleases: async (records) => {
      await write(
        records.map(({ machine, modRevision }) =>
          removalWrite(keys.installedRelease(machine), modRevision),
        ),
      );
    },
  };
}

/**
 * Stores this machine's release, unless etcd has it since the last restore. In an upgraded cluster,
 * this sends no request.
 */
export async function storeInstalledRelease(
  { store, identity, keys, machineId }: StoreContext & { readonly machineId: string },
  version: string,
): Promise<void> {
  if (identity.format() === storeFormat) return;

  const key = keys.installedRelease(machineId);
  const { gets } = await identity.read([keys.cluster, keys.restore, key].map(getKey));
  const [cluster, restore, own] = gets.map((page) => page.keys[0]);
  if (identity.format() === storeFormat) return;

  const value = encodeInstalledRelease({ version, recordVersion });
  if (own?.value === value && own.modRevision > (restore?.modRevision ?? 0)) return;
  await store.txn({
    compare: [identity.fence(), unchanged(keys.cluster, cluster?.modRevision)],
    success: [put(key, value)],
  });
}
