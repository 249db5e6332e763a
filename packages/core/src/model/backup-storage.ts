import type { Origin, Revision } from './unit.ts';

/** The off-site storage of all backups, and the state of the cluster's own, under `backup-storage`. */
export interface BackupStorage {
  /** The cluster's restic repository, without any password. */
  readonly location: string;
  readonly origin: Origin;
  /** Counts the requests for an immediate backup. Setting the storage is one. */
  readonly requests: number;
  /** The value of `requests` when the last finished attempt began. */
  readonly answered: number;
  /** The last good backup. Its version changes with the records that are worth a new one. */
  readonly saved?: { readonly at: number; readonly version: string } | undefined;
  /** The last daily reading of a part of the repository's data. */
  readonly verified?: { readonly at: number; readonly part: number } | undefined;
  /** `isUnverified` stays from a failed check until all data have been read without an error. */
  readonly failure?:
    { readonly why: string; readonly since: number; readonly isUnverified: boolean } | undefined;
  readonly modRevision: Revision;
}

/** The part of the setting that etcd gives only to servers, and the API to nobody. */
export interface BackupStorageSecrets {
  readonly variables: Readonly<Record<string, string>>;
  /** The random key from which each project's password follows. The repository has a copy. */
  readonly projectsKey: string;
}

/** The cluster is backed up this often even if nothing important changes. */
export const clusterBackupIntervalMs = 6 * 3_600_000;
