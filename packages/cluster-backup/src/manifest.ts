import type { Digest } from '@muster/core/model/bundle';
import { storeFormat } from '@muster/core/model/releases';

/** The content of `manifest.json`, the first file of a backup. */
export interface BackupManifest {
  /** That of the store, so that a release refuses data that it would distrust after the restore. */
  readonly format: number;
  /** The contents of the backup. `files` means that it also has the bundles of `Files=`. */
  readonly parts: readonly ('etcd' | 'files')[];
  /** The id from the `cluster` record, and the cluster's human-readable name. */
  readonly cluster: { readonly id: string; readonly name: string };
  readonly prefix: string;
  /** When the backup was made, in ms since the epoch. */
  readonly savedAt: number;
  readonly versions: { readonly muster: string; readonly etcd: string };
  /** Set if the etcd member knew of no leader, so that another one may have had newer data. */
  readonly lacksMajority?: true;
  /** The bundles that unit files name but the server could not get. Absent if there are none. */
  readonly missingTrees?: readonly MissingBundle[];
}

export interface MissingBundle {
  readonly digest: Digest;
  /** The units that use the bundle. Empty if only unused revisions of projects name it. */
  readonly units: readonly string[];
}

/** Returns the format version in a parsed `manifest.json`, or null if it has none. */
export function backupVersionOf(json: unknown): number | null {
  const { format } = fieldsOf(json);
  return typeof format === 'number' ? format : null;
}

/** Validates a parsed `manifest.json`. Fields that this version does not know are allowed. */
export function isBackupManifest(json: unknown): json is BackupManifest {
  const { format, parts, cluster, prefix, savedAt, versions, missingTrees = [] } = fieldsOf(json);
  const { id, name } = fieldsOf(cluster);
  const { muster, etcd } = fieldsOf(versions);
  return (
    typeof format === 'number' &&
    format >= 1 &&
    format <= storeFormat &&
    Number.isSafeInteger(savedAt) &&
    areTexts(parts) &&
    areTexts([id, name, prefix, muster, etcd]) &&
    Array.isArray(missingTrees) &&
    missingTrees.map(fieldsOf).every(({ digest, units }) => areTexts([digest]) && areTexts(units))
  );
}

function fieldsOf(json: unknown): Readonly<Record<string, unknown>> {
  return typeof json === 'object' ? { ...json } : {};
}

function areTexts(json: unknown): boolean {
  return Array.isArray(json) && json.every((each) => typeof each === 'string');
}
