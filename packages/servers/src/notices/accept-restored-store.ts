import type { StoreIdentityRecord } from '@muster/core';
import type { RestoreMark } from '@muster/core/recovery';
import { StoreIdentityFile } from '@muster/host';
import { actedOnOf } from '@muster/registry';

interface RestoredStore {
  readonly clusterId: string;
  readonly restore: RestoreMark;
}

/**
 * Writes `known-store.json`, by which this machine's musterd trusts the store of this restore and no
 * other. musterd must not run with this state directory. It can be repeated.
 */
export async function acceptRestoredStore(state: string, store: RestoredStore): Promise<void> {
  const file = new StoreIdentityFile(state);
  await file.save(identityAfter(await file.load().catch(() => null), store));
}

/** Returns what a machine knows of its store when it has accepted a restored one. Pure. */
export function identityAfter(
  before: StoreIdentityRecord | null,
  { clusterId, restore: { id, firstRevision } }: RestoredStore,
): StoreIdentityRecord {
  const same = before?.clusterId === clusterId ? before : null;
  return {
    clusterId,
    // `firstRevision` itself may not be written yet.
    revision: firstRevision - 1,
    acceptedAt: firstRevision,
    restore: { id, firstRevision },
    actedOn: same === null ? 0 : actedOnOf(same),
  };
}
