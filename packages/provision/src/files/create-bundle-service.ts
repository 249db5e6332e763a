import { statfs } from 'node:fs/promises';
import type { AssignmentDiskStore } from '@muster/core/interfaces/local-state';
import { untilAborted } from '@muster/core/runtime/signals';
import { openBundleStore } from '@muster/files/store/bundle-store';
import type { ComponentContext, MachineRecordUpdater } from '@muster/host/config/running-config';
import type { Registry } from '@muster/registry/registry';
import { defaultUnitDirectory } from '@muster/systemd/files/locations';
import type { Metrics } from '@muster/telemetry/metrics';
import type { MachineCaches } from '../caches/machine-caches.ts';
import { LocalBundleManager } from './machine-bundles.ts';
import { openBundleTimestampsFile, bundleStoreDirectory } from './store-files.ts';
import type { MachineBundlesOptions } from './bundle-parts.ts';
import { assignedBundles, installedBundles, mountedBundles } from './bundles-in-use.ts';

/** Manages the bundles of `Files=` on this machine's disk. */
export type BundleService = ReturnType<typeof createBundleService>;

interface BundleServiceOptions extends Pick<
  MachineBundlesOptions,
  'architecture' | 'peers' | 'expireRevisions'
> {
  readonly caches: Pick<MachineCaches, 'free'>;
  readonly assignments: AssignmentDiskStore;
}

export function createBundleService(
  context: ComponentContext & { readonly registry: Registry; readonly metrics: Metrics },
  { assignments, caches, ...options }: BundleServiceOptions,
) {
  const { config, running, registry, metrics, clock, env } = context;
  const log = context.log.child({ component: 'files' });
  let updateMachine: MachineRecordUpdater | null = null;
  const reserveBytes = (): number => running.machine.capacity.reserved?.diskBytes ?? 0;
  const directory = bundleStoreDirectory(config.state);
  const store = openBundleStore({ directory, reserveBytes, log });
  const bundles = new LocalBundleManager({
    ...options,
    machine: running.machine.id,
    store,
    registry: registry.copies,
    inUse: {
      assigned: () => assignedBundles(registry.agent, assignments),
      installed: async () => installedBundles(defaultUnitDirectory(config.agent.manager, env)),
      mounted: mountedBundles,
    },
    notes: openBundleTimestampsFile(config.state),
    roomBytes: async () => {
      // The store's directory may be a separate file system, or may not exist yet.
      const { bavail, bsize } = await statfs(directory).catch(() => statfs(config.state));
      return bavail * bsize - reserveBytes();
    },
    freeCaches: (isEnough) => caches.free(isEnough),
    onRoom: (isLacking) => updateMachine?.({ lacksRoomForTrees: isLacking || undefined }),
    clock,
    log,
    observer: metrics.bundles,
  });
  return {
    /** Can be used before `run` is called, because the API may receive an upload that early. */
    bundles,
    /** Resolves as soon as the signal aborts, even if the disk or etcd hangs. Never rejects. */
    run: (update: MachineRecordUpdater, signal: AbortSignal) => {
      updateMachine = update;
      return Promise.race([bundles.run(signal), untilAborted(signal)]);
    },
    close: () => store.close(),
  };
}
