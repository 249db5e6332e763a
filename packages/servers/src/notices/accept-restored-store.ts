import type { EtcdIdentityRecord } from '@muster/core/interfaces/local-state';
import type { RestoreIdentity } from '@muster/core/recovery/notice';
import { EtcdIdentityFile } from '@muster/host/state-files/store-identity-file';
import { lastActedOnRevision } from '@muster/registry/view/store-identity';

interface RestoredStore {
  readonly clusterId: string;
  readonly restore: RestoreIdentity;
}

/**
 * Writes `known-store.json`, so that this machine's musterd trusts the store of this restore and no
 * other. musterd must not be running with this state directory. The call is idempotent.
 */
export async function trustRestoredEtcd(state: string, store: RestoredStore): Promise<void> {
  const file = new EtcdIdentityFile(state);
  await file.save(storeIdentityAfterRestore(await file.load().catch(() => null), store));
}

/** Returns the content of `known-store.json` after a machine has accepted a restored store. */
export function storeIdentityAfterRestore(
  before: EtcdIdentityRecord | null,
  { clusterId, restore: { id, firstRevision } }: RestoredStore,
): EtcdIdentityRecord {
  const same = before?.clusterId === clusterId ? before : null;
  return {
    clusterId,
    // Record one less, because the restored etcd may not have reached `firstRevision` yet.
    revision: firstRevision - 1,
    acceptedAt: firstRevision,
    restore: { id, firstRevision },
    actedOn: same === null ? 0 : lastActedOnRevision(same),
  };
}
