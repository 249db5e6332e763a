import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import type { Registry } from './registry.ts';

/** Returns false while etcd may have the records of a backup, as during the hold after a restore. */
export function isStoreCurrent({ agent }: Registry): boolean {
  const snapshot = snapshotOrNull(agent);
  return snapshot !== null && snapshot.isOnHold !== true;
}

export function onStoreCurrentChange(registry: Registry, listener: () => void): void {
  let wasCurrent = false;
  registry.agent.onChange(() => {
    if (wasCurrent !== isStoreCurrent(registry)) listener();
    wasCurrent = isStoreCurrent(registry);
  });
}
