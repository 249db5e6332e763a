import { createHash } from 'node:crypto';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { BackupStorageSecrets } from '../model/backup-storage.ts';
import type { Credential } from '../model/credential.ts';
import { isRestorePending } from '../recovery/restore.ts';
import type { ResticVariables } from './restic-env.ts';

/** This `origin.by` marks the secrets that follow from the cluster's backup storage. */
export const backupSecretAuthor = 'backup-storage';

export function isGeneratedBackupSecret(credential: Credential | null | undefined): boolean {
  return credential?.origin.by === backupSecretAuthor;
}

/**
 * Returns the content of a project's secret. Existing repositories and the manual depend on its
 * path and password. Projects have no common directory, as rest-server allows only two levels.
 */
export function projectBackupVariables(
  { variables, projectsKey }: BackupStorageSecrets,
  project: string,
): ResticVariables {
  const { RESTIC_REPOSITORY: repository = '' } = variables;
  // These backends separate the bucket from the path with a colon.
  const separator = /^(?:b2|gs|azure|swift):[^:]*$/.test(repository) ? ':/' : '/';
  const parent = /[:/]$/.test(repository) ? repository : repository + separator;
  return {
    ...variables,
    RESTIC_REPOSITORY: `${parent}project-${project}`,
    RESTIC_PASSWORD: createHash('sha256').update(`${projectsKey} ${project}\n`).digest('hex'),
  };
}

/** Returns why the cluster must not write to its backup storage, or null if it may. */
export function backupPauseOf({ restore }: ClusterSnapshot): 'trial' | 'hold' | null {
  if (restore?.isTrial) return 'trial';
  return isRestorePending(restore) ? 'hold' : null;
}
