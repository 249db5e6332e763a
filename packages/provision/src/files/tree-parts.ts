import type { Clock, Log } from '@muster/core';
import type { CopyRegistry, Digest, Manifest, Selection, TreeStore } from '@muster/core/files';
import type { TreeObserver } from '@muster/telemetry';

/** The calls to another machine. If it sends enough streams already, the error has the code `busy`. */
export interface TreePeer {
  treeManifest(digest: Digest, signal: AbortSignal): Promise<Manifest>;
  readTree(digest: Digest, selection: Selection, signal: AbortSignal): AsyncIterable<Uint8Array>;
}

/** Says which trees this machine needs. Each method throws if it cannot tell. */
interface TreesInUse {
  /** Returns those that an assignment names, in etcd or on the disk, for any architecture. */
  assigned(): Promise<readonly Digest[]>;
  /** Returns those to which a unit file on this machine points. */
  installed(): Promise<readonly Digest[]>;
  /** Returns those that a process has mounted. */
  mounted(): Promise<readonly Digest[]>;
}

/**
 * A musterd leaves this to the next one about each tree. The times are ms since the epoch, because they
 * have to outlast a boot. A wrong clock only changes when work is done that is safe at any time.
 */
export interface TreeNote {
  /** When it arrived, or was last read completely. */
  readonly checkedAt: number;
  /** Since when nothing has needed it here. null: something does. */
  readonly spareSince: number | null;
}

export type TreeNotes = Readonly<Record<Digest, TreeNote>>;

/** Everything that `MachineTrees` works with. */
export interface TreeParts {
  readonly machine: string;
  readonly architecture: string;
  readonly store: TreeStore & { pathOf(digest: Digest): string };
  readonly registry: CopyRegistry;
  readonly peers: (machine: string, apiUrl: string) => Promise<TreePeer>;
  readonly inUse: TreesInUse;
  readonly notes: { load(): Promise<TreeNotes | null>; save(notes: TreeNotes): Promise<void> };
  /** Returns how many more bytes the store may take. It is negative if the reserve is in use. */
  readonly roomBytes: () => Promise<number>;
  /** Is called when `Machine.lacksRoomForTrees` changes. */
  readonly onRoom: (isLacking: boolean) => void;
  readonly clock: Clock;
  readonly log: Log;
  readonly observer?: TreeObserver;
}
