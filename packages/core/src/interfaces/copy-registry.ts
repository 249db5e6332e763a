import type { Digest, Bundle, BundleReplicationStatus } from '../model/bundle.ts';
import type { Unsubscribe } from '../runtime/clock.ts';

export interface ClusterBundleRecords {
  /** The ids of the bundle replicas. */
  readonly bundleReplicas: readonly string[];
  readonly bundles: ReadonlyMap<Digest, Bundle>;
  /** One of these records is corrupt. The other fields then contain its last readable version. */
  readonly hasUnreadable: boolean;
}

/** A present machine that other machines can ask for a bundle. */
export interface BundleSourceMachine {
  readonly machine: string;
  readonly apiUrl: string;
  /** The machine has announced the bundle under `copy/`. A replica may have it slightly earlier. */
  readonly hasCopy: boolean;
}

/**
 * One machine's access to the records about bundles. It watches `keepers` and `tree/`, and reads
 * the copies of other machines only on request. All methods but `onChange` and `isRegistered` throw
 * {StoreUnavailableError} and {StoreUntrustedError}.
 */
export interface BundleCopyRegistry {
  /** Returns the cached records, even during an outage of etcd. */
  snapshot(): ClusterBundleRecords;
  /** Calls back when the snapshot, the trust in etcd or this machine's lease has changed. */
  onChange(listener: () => void): Unsubscribe;
  isRegistered(): boolean;
  /** Returns the replicas other than this machine, including those that lack the bundle. */
  bundleReplicas(digest: Digest): Promise<readonly BundleSourceMachine[]>;
  /**
   * Yields the other machines that have the bundle. Each step scans a few dozen machines, so that
   * its cost does not grow with the cluster.
   * @param from - the machine id at which the scan starts; it wraps around once
   */
  holders(digest: Digest, from: string): AsyncIterable<readonly BundleSourceMachine[]>;
  /**
   * Publishes the bundles of this machine as `copy/` keys on its lease, or does nothing without a
   * lease. Most calls that change nothing skip etcd. Calls must not overlap each other or
   * `withdraw`.
   */
  announce(digests: readonly Digest[]): Promise<void>;
  /** Reads which replicas have a bundle. Throws {ConflictError} if `keepers` cannot be parsed. */
  standing(digest: Digest): Promise<BundleReplicationStatus>;
  /**
   * Removes this machine's `copy/` key, unless one of the given records has changed. This keeps two
   * machines from deleting a bundle at once, each relying on the other's copy.
   * @returns false if the bundle has to stay
   */
  withdraw(digest: Digest, standing: BundleReplicationStatus): Promise<boolean>;
}
