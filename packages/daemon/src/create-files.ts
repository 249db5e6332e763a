import { statfs } from 'node:fs/promises';
import type { Capacity } from '@muster/core';
import { untilAborted } from '@muster/core';
import { openTreeStore } from '@muster/files';
import type { Facts } from '@muster/host';
import {
  assignedTrees,
  installedTrees,
  MachineTrees,
  mountedTrees,
  openTreeNotes,
  storeDirectory,
} from '@muster/provision';
import type { TreeParts } from '@muster/provision';
import type { MachineFacts, Registry } from '@muster/registry';
import { defaultUnitDirectory } from '@muster/systemd';
import type { Metrics } from '@muster/telemetry';
import { openAssignmentFile } from './create-offline-start.ts';
import type { DaemonParts } from './daemon-parts.ts';
import type { RunningConfig } from './reload/reload.ts';

/** Absent on a machine without an agent, which has no presence. */
type Publish = ((machine: MachineFacts) => Promise<void>) | undefined;

/** The part of musterd that has the files of units. */
export interface FilesPart {
  readonly trees: MachineTrees;
  /** Runs until the signal aborts. Never rejects. */
  readonly run: (running: RunningConfig, publish: Publish, signal: AbortSignal) => Promise<void>;
  readonly close: () => Promise<void>;
}

interface FilesOptions extends Pick<TreeParts, 'peers'> {
  readonly facts: Facts;
  /** It counts until `run` is called, because the API may take an upload before that. */
  readonly capacity: Capacity;
  readonly registry: Registry;
  readonly metrics: Metrics;
}

export function createFiles(parts: DaemonParts, options: FilesOptions): FilesPart {
  const { config, clock, env } = parts;
  const { facts, registry, peers, metrics } = options;
  const log = parts.log.child({ component: 'files' });
  const now: { running?: RunningConfig; publish?: Publish } = {};
  const reserveBytes = (): number =>
    (now.running?.machine ?? options).capacity.reserved?.diskBytes ?? 0;
  const directory = storeDirectory(config.state);
  const store = openTreeStore({ directory, reserveBytes, log });
  const assignments = openAssignmentFile(parts, facts.id);
  const trees = new MachineTrees({
    machine: facts.id,
    architecture: facts.architecture,
    store,
    registry: registry.copies,
    peers,
    inUse: {
      assigned: () => assignedTrees(registry.agent, assignments),
      installed: async () => installedTrees(defaultUnitDirectory(config.agent.manager, env)),
      mounted: mountedTrees,
    },
    notes: openTreeNotes(config.state),
    roomBytes: async () => {
      // The store may be a file system of its own, or may not exist yet.
      const { bavail, bsize } = await statfs(directory).catch(() => statfs(config.state));
      return bavail * bsize - reserveBytes();
    },
    onRoom: (isLacking) => {
      const { running, publish } = now;
      if (running === undefined) return;
      running.machine = { ...running.machine, lacksRoomForTrees: isLacking || undefined };
      void publish?.(running.machine);
    },
    clock,
    log,
    observer: metrics.trees,
  });
  return {
    trees,
    run: (running, publish, signal) => {
      Object.assign(now, { running, publish });
      // A stop does not wait for a disk or an etcd that hangs.
      return Promise.race([trees.run(signal), untilAborted(signal)]);
    },
    close: () => store.close(),
  };
}
