import { withoutUrlSecrets } from '@muster/core/data/restic-env';
import { messageOf } from '@muster/core/runtime/errors';
import type { ResticEnv } from './read-restic-env.ts';
import { refuse } from './plan.ts';
import type { Host } from './ssh-host.ts';

/** The refusal has to come before `init`, because `--restore` takes no members of a new cluster. */
export async function assertStorageHasNoCluster(
  host: Host,
  { location, text }: Pick<ResticEnv, 'location' | 'text'>,
): Promise<void> {
  const headline = 'no cluster was created';
  const json = await host
    .read('list-cluster-backups', { input: text })
    .catch((error: unknown) =>
      refuse(
        [
          withoutUrlSecrets(messageOf(error)),
          `cannot tell whether ${location} has the backups of a cluster: check the storage and the file of --backup, and run setup again`,
        ],
        headline,
      ),
    );
  if (json === '' || (JSON.parse(json) ?? []).length === 0) return;

  refuse(
    [
      `${location} has the backups of a cluster: to bring that back, run setup with --restore instead of --backup; for a new cluster, name another path`,
    ],
    headline,
  );
}
