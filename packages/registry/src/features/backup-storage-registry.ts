import { formatResticEnv, parseResticEnv } from '@muster/core/data/restic-env';
import type { UnitRegistry, UnitWriteResult } from '@muster/core/interfaces/unit-registry';
import type { Revision } from '@muster/core/model/unit';
import { ConflictError } from '@muster/core/runtime/errors';
import { parseRecord } from '@muster/core/text/json-fields';
import { encodeBackupStorage, parseBackupStorage } from '../records/backup-storage-codec.ts';
import { recordWrite, unconditionalWrite } from '../records/conditional-writes.ts';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import { getKey, put, remove } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';

export function createBackupStorageRegistry(
  { identity, keys }: StoreContext,
  write: (change: ConditionalWrite) => Promise<UnitWriteResult>,
): UnitRegistry['backupStorage'] {
  // No credential's name begins with a dot, so no unit can load this value.
  const secretsKey = keys.credentialValue('.backup-storage');
  const commit = async (change: ConditionalWrite): Promise<Revision | null> => {
    const result = await write(change);
    return result.type === 'written' ? result.revision : null;
  };
  return {
    read: async () => {
      const { gets } = await identity.read([keys.backupStorage, secretsKey].map(getKey));
      const [record, value] = gets.map((page) => page.keys[0]);
      if (record === undefined) return null;
      const storage = parseBackupStorage(record);
      const secrets = parseRecord(value?.value ?? '', (f) => ({
        variables: parseResticEnv(f.text('env')),
        projectsKey: f.text('projectsKey'),
      }));
      if (storage.type === 'parsed' && secrets.type === 'parsed')
        return { storage: storage.record, secrets: secrets.record };
      throw new ConflictError(
        'the setting of the backup storage is damaged in etcd: run "musterctl backup-storage off", and set it again',
      );
    },
    write: (storage, secrets) => {
      const change = recordWrite(
        keys.backupStorage,
        storage.modRevision,
        storage,
        encodeBackupStorage,
      );
      if (secrets === undefined) return commit(change);
      const value = { env: formatResticEnv(secrets.variables), projectsKey: secrets.projectsKey };
      return commit({ ...change, ops: [...change.ops, put(secretsKey, JSON.stringify(value))] });
    },
    remove: () => commit(unconditionalWrite([keys.backupStorage, secretsKey].map(remove))),
  };
}
