import { statfs } from 'node:fs/promises';
import { untilAborted } from '@muster/core';
import type { AssignmentDiskStore } from '@muster/core';
import { openTreeStore } from '@muster/files';
import type { ComponentContext, MachineRecordUpdater } from '@muster/host';
import type { Registry } from '@muster/registry';
import { defaultUnitDirectory } from '@muster/systemd';
import type { Metrics } from '@muster/telemetry';
import { LocalTreeManager } from './machine-trees.ts';
import { openTreeTimestampsFile, treeStoreDirectory } from './store-files.ts';
import type { MachineTreesOptions } from './tree-parts.ts';
import { assignedTrees, installedTrees, mountedTrees } from './trees-in-use.ts';

/** Manages the trees of `Files=` on this machine's disk. */
export interface TreeService {
  /** Can be used before `run` is called, because the API may receive an upload that early. */
  readonly trees: LocalTreeManager;
  /** Resolves as soon as the signal aborts, even if the disk or etcd hangs. Never rejects. */
  readonly run: (updateMachine: MachineRecordUpdater, signal: AbortSignal) => Promise<void>;
  readonly close: () => Promise<void>;
}

interface TreeServiceOptions extends Pick<MachineTreesOptions, 'architecture' | 'peers'> {
  readonly assignments: AssignmentDiskStore;
}

export function createTreeService(
  context: ComponentContext & { readonly registry: Registry; readonly metrics: Metrics },
  { architecture, peers, assignments }: TreeServiceOptions,
): TreeService {
  const { config, running, registry, metrics, clock, env } = context;
  const log = context.log.child({ component: 'files' });
  let updateMachine: MachineRecordUpdater | null = null;
  const reserveBytes = (): number => running.machine.capacity.reserved?.diskBytes ?? 0;
  const directory = treeStoreDirectory(config.state);
  const store = openTreeStore({ directory, reserveBytes, log });
  const trees = new LocalTreeManager({
    machine: running.machine.id,
    architecture,
    store,
    registry: registry.copies,
    peers,
    inUse: {
      assigned: () => assignedTrees(registry.agent, assignments),
      installed: async () => installedTrees(defaultUnitDirectory(config.agent.manager, env)),
      mounted: mountedTrees,
    },
    notes: openTreeTimestampsFile(config.state),
    roomBytes: async () => {
      // The store's directory may be a separate file system, or may not exist yet.
      const { bavail, bsize } = await statfs(directory).catch(() => statfs(config.state));
      return bavail * bsize - reserveBytes();
    },
    onRoom: (isLacking) => updateMachine?.({ lacksRoomForTrees: isLacking || undefined }),
    clock,
    log,
    observer: metrics.trees,
  });
  return {
    trees,
    run: (update, signal) => {
      updateMachine = update;
      return Promise.race([trees.run(signal), untilAborted(signal)]);
    },
    close: () => store.close(),
  };
}
