import type { ClockAndLog } from '@muster/core';
import type {
  TreeReplicaRegistry,
  Digest,
  Manifest,
  FileSelection,
  TreeStore,
} from '@muster/core/files';
import type { TreeMetricsRecorder } from '@muster/telemetry';

/** Reads trees from another machine. At its limit of streams, calls fail with the code `busy`. */
export interface RemoteTreeReader {
  treeManifest(digest: Digest, signal: AbortSignal): Promise<Manifest>;
  readTree(
    digest: Digest,
    selection: FileSelection,
    signal: AbortSignal,
  ): AsyncIterable<Uint8Array>;
}

/** Says which trees this machine needs. Each method throws if it cannot tell. */
interface TreesInUse {
  /** Returns the trees that an assignment names, in etcd or on the disk, for any architecture. */
  assigned(): Promise<readonly Digest[]>;
  /** Returns the trees that a unit file on this machine refers to. */
  installed(): Promise<readonly Digest[]>;
  /** Returns the trees that a process has mounted. */
  mounted(): Promise<readonly Digest[]>;
}

/**
 * The persisted timestamps of a tree. They are ms since the epoch, because they have to survive a
 * reboot. A wrong clock is harmless: it only shifts work that is safe at any time.
 */
export interface TreeTimestamps {
  /** When the tree was added or last verified. */
  readonly checkedAt: number;
  /** Since when the tree has been unneeded on this machine. Null while it is needed. */
  readonly spareSince: number | null;
}

export type TreeTimestampsByDigest = Readonly<Record<Digest, TreeTimestamps>>;

/** The dependencies of `LocalTreeManager` and its loops. */
export interface MachineTreesOptions extends ClockAndLog {
  readonly machine: string;
  readonly architecture: string;
  readonly store: TreeStore & { pathOf(digest: Digest): string };
  readonly registry: TreeReplicaRegistry;
  readonly peers: (machine: string, apiUrl: string) => Promise<RemoteTreeReader>;
  readonly inUse: TreesInUse;
  readonly notes: {
    load(): Promise<TreeTimestampsByDigest | null>;
    save(notes: TreeTimestampsByDigest): Promise<void>;
  };
  /** Returns how many more bytes the store may take. It is negative if the reserve is in use. */
  readonly roomBytes: () => Promise<number>;
  /** Called when `Machine.lacksRoomForTrees` changes. */
  readonly onRoom: (isLacking: boolean) => void;
  readonly observer?: TreeMetricsRecorder;
}
