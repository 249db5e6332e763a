import type { ApiClient } from '@muster/client/client';
import { backupSecretOf } from '@muster/core/data/backup-job';

/** Returns the name of the secret with a project's backup storage, which depends on its limits. */
export async function fetchBackupSecretName(
  client: ApiClient,
  project: string | null | undefined,
): Promise<string> {
  const { limits } = await client.limits();
  const isConfined = limits.some((each) => each.project === project);
  return backupSecretOf({ project: project ?? '', isConfined });
}
