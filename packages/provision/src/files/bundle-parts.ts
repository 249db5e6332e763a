import type { Manifest } from '@muster/core/files/manifest';
import type { FileSelection } from '@muster/core/files/selection';
import type { BundleStore } from '@muster/core/interfaces/bundle-store';
import type { BundleCopyRegistry } from '@muster/core/interfaces/copy-registry';
import type { Digest } from '@muster/core/model/bundle';
import type { ClockAndLog } from '@muster/core/runtime/log';
import type { StateFile } from '@muster/host/state-files/state-file';
import type { BundleMetricsRecorder } from '@muster/telemetry/bundle-metrics';

/** Reads bundles from another machine. At its limit of streams, calls fail with the code `busy`. */
export interface RemoteBundleReader {
  bundleManifest(digest: Digest, signal: AbortSignal): Promise<Manifest>;
  readBundle(
    digest: Digest,
    selection: FileSelection,
    signal: AbortSignal,
  ): AsyncIterable<Uint8Array>;
}

/** Says which bundles this machine needs. Each method throws if it cannot tell. */
interface BundlesInUse {
  /** Returns the bundles that an assignment names, in etcd or on the disk, for any architecture. */
  assigned(): Promise<readonly Digest[]>;
  /** Returns the bundles that a unit file on this machine refers to. */
  installed(): Promise<readonly Digest[]>;
  /** Returns the bundles that a process has mounted. */
  mounted(): Promise<readonly Digest[]>;
}

/**
 * The persisted timestamps of a bundle. They are ms since the epoch, because they have to survive a
 * reboot. A wrong clock is harmless: it only shifts work that is safe at any time.
 */
export interface BundleTimestamps {
  /** When the bundle was added or last verified. */
  readonly checkedAt: number;
  /** Since when the bundle has been unneeded on this machine. Null while it is needed. */
  readonly spareSince: number | null;
}

export type BundleTimestampsByDigest = Readonly<Record<Digest, BundleTimestamps>>;

/** The dependencies of `LocalBundleManager` and its loops. */
export interface MachineBundlesOptions extends ClockAndLog {
  readonly machine: string;
  readonly architecture: string;
  readonly store: BundleStore & { pathOf(digest: Digest): string };
  readonly registry: BundleCopyRegistry;
  readonly peers: (machine: string, apiUrl: string) => Promise<RemoteBundleReader>;
  readonly inUse: BundlesInUse;
  readonly notes: Pick<StateFile<BundleTimestampsByDigest>, 'load' | 'save'>;
  /** Returns how many more bytes the store may take. It is negative if the reserve is in use. */
  readonly roomBytes: () => Promise<number>;
  /** Removes caches until `isEnough`. See `MachineCaches.free`. */
  readonly freeCaches?: (isEnough: () => Promise<boolean>) => Promise<number>;
  /** Expires old revisions if that frees enough. Returns the bundles that have lost their record. */
  readonly expireRevisions?: (request: {
    readonly project: string | null;
    readonly neededBytes: number;
    readonly arriving: Manifest;
  }) => Promise<readonly Digest[]>;
  /** Called when `Machine.lacksRoomForTrees` changes. */
  readonly onRoom: (isLacking: boolean) => void;
  readonly observer?: BundleMetricsRecorder;
}
