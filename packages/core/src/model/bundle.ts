import type { Revision } from './unit.ts';

/** The hex SHA-256 of a bundle's manifest. A bundle is the content of one `Files=` source. */
export type Digest = string;

export interface BundleSize {
  /** The total size of the bundle's files. */
  readonly bytes: number;
  /** The number of regular files in the bundle. */
  readonly files: number;
}

/**
 * Records that the cluster has a bundle, stored under `tree/<digest>`. The API writes the record,
 * and rewrites it with each unit file that names the bundle. The leader removes it.
 */
export interface Bundle extends BundleSize {
  readonly digest: Digest;
  /**
   * Two replicas, or the only present one, have stored the bundle. Units may name only safe
   * bundles.
   */
  readonly isSafe: boolean;
  /**
   * Hashes by which musterctl finds the bundle again: the `downloadKey` of each URL that gave it, or
   * the key of the build that made it. A build also adds hashes of its machine and OS release.
   */
  readonly downloads: readonly string[];
  /**
   * When an unfinished upload, build or apply last needed the bundle, in ms since the epoch.
   * For an hour from then, a full disk does not remove it, although no revision may name it.
   */
  readonly heldAt?: number | undefined;
  /** The project whose deployer has uploaded the bundle. Only its revisions expire to make room. */
  readonly deployerOf?: string | undefined;
  readonly modRevision: Revision;
}

/** The machines that hold every bundle, stored under `keepers`. The leader writes it. */
export interface BundleReplicas {
  /** The machine ids of the bundle replicas, sorted. */
  readonly machines: readonly string[];
  readonly modRevision: Revision;
}

/**
 * Says that a machine has a whole bundle on its disk, stored under `copy/<machine>/<digest>`. The
 * machine writes it on its lease.
 */
export interface BundleCopyRecord {
  readonly machine: string;
  readonly digest: Digest;
  readonly modRevision: Revision;
}

/** The replication status of a bundle on the replicas, at one revision of etcd. */
export interface BundleReplicationStatus {
  /** The mod revision of `tree/<digest>`. 0 if there is no such record. */
  readonly record: Revision;
  /** The mod revision of `keepers`. 0 if there is no such record. */
  readonly replicasRecord: Revision;
  readonly bundleReplicas: readonly {
    readonly machine: string;
    /** The bundle replica is registered, its musterd runs, and its agent is not being retired. */
    readonly isPresent: boolean;
    /** The mod revision of the replica's `copy/` key, or 0 if it does not have the bundle. */
    readonly copy: Revision;
  }[];
}

/** Whether the cluster can spare this machine's copy of a bundle. Local units may still use it. */
export function isSpareBundleCopy(
  machine: string,
  { record, bundleReplicas }: BundleReplicationStatus,
): boolean {
  if (record === 0) return true;
  return (
    bundleReplicas.length > 0 &&
    bundleReplicas.every(
      (replica) => replica.machine !== machine && replica.isPresent && replica.copy > 0,
    )
  );
}
