import type { Digest } from '@muster/core/files';

/** The version of the layout of a backup. A backup with a newer one is refused. */
export const backupFormat = 1;

/** The content of `manifest.json`, the first file of a backup. */
export interface BackupManifest {
  readonly format: number;
  /** `files`: the backup also has the trees of `Files=`. */
  readonly parts: readonly ('etcd' | 'files')[];
  /** The id in the record `cluster`, and the cluster's name for people. */
  readonly cluster: { readonly id: string; readonly name: string };
  readonly prefix: string;
  /** In ms since the epoch. */
  readonly savedAt: number;
  readonly versions: { readonly muster: string; readonly etcd: string };
  /** The member of etcd knew of no leader, so another one may have had newer data. */
  readonly lacksMajority?: true;
  /** The trees that stored texts name, and that the server could not get. Absent if there are none. */
  readonly missingTrees?: readonly MissingTree[];
}

export interface MissingTree {
  readonly digest: Digest;
  /** Empty if only revisions name it that no unit has. */
  readonly units: readonly string[];
}

/** Returns the format that a parsed `manifest.json` names. null: it names none. */
export function backupFormatOf(json: unknown): number | null {
  const { format } = fieldsOf(json);
  return typeof format === 'number' ? format : null;
}

/** Fields that this version does not know are allowed. */
export function isBackupManifest(json: unknown): json is BackupManifest {
  const { format, parts, cluster, prefix, savedAt, versions, missingTrees = [] } = fieldsOf(json);
  const { id, name } = fieldsOf(cluster);
  const { muster, etcd } = fieldsOf(versions);
  return (
    format === backupFormat &&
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
