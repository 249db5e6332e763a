import { setBackupStorage } from '@muster/control/backups/set-storage';
import type { ControlContext } from '@muster/control/common/context';
import { retryOnConflict, viewCatchUpTimeoutMs } from '@muster/control/common/retry';
import { syncBackupSecrets } from '@muster/control/credentials/backup-secrets';
import { backupPauseOf } from '@muster/core/data/backup-secret';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { Revision } from '@muster/core/model/unit';
import { ConflictError, InvalidInputError } from '@muster/core/runtime/errors';
import type { BackupStorageBody } from '@muster/protocol/bodies';
import { backupStorageRequest } from '@muster/protocol/schemas/backup-schemas';
import { writeContextOf } from '../http/write-context.ts';
import { snapshotGetOperation } from '../lists/list-handlers.ts';
import { readSecretBody } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';

const maxBodyBytes = 64 * 1024;

export const backupStorageOperations = defineOperations({
  '/v1/backup-storage': {
    GET: snapshotGetOperation(
      'Returns the location of the backup storage, and the state of the backups of the cluster.',
      render,
    ),
    PUT: {
      summary: 'Tests and sets the backup storage, and asks the leader for a backup.',
      errors: ['conflict', 'own-etcd', 'refused', 'store-full'],
      handle: async (exchange, context) => {
        const { origin } = writeContextOf(exchange, context);
        const body = await readSecretBody(exchange, backupStorageRequest, maxBodyBytes);
        if (body === null)
          throw new InvalidInputError(
            'the body must be JSON with the text "env", and may have "force": true',
          );
        const { revision, warnings } = await setBackupStorage(
          context,
          { ...body, origin },
          exchange.signal,
        );
        return { ...(await finishWrite(context, revision)), warnings };
      },
    },
    DELETE: {
      changesUnits: true,
      summary: 'Ends the backups to the storage, and removes its keys. The snapshots stay.',
      errors: ['conflict'],
      handle: async (_, context) =>
        finishWrite(context, await context.units.backupStorage.remove()),
    },
  },
  '/v1/backup-storage/run': {
    POST: {
      summary: 'Asks the leader to back up the cluster now, and to verify all of its repository.',
      errors: ['conflict', 'store-full'],
      handle: async (_, context) => finishWrite(context, await requestBackup(context.units)),
    },
  },
});

function requestBackup({ backupStorage }: UnitRegistry): Promise<Revision | null> {
  return retryOnConflict(async () => {
    const storage = (await backupStorage.read())?.storage;
    if (storage === undefined)
      throw new ConflictError('there is no backup storage: musterctl backup-storage set FILE');
    return backupStorage.write({ ...storage, requests: storage.requests + 1 });
  });
}

/** Updates the secrets of the projects. If this process dies before that, the leader does it. */
async function finishWrite({ units, clock }: ControlContext, revision: Revision | null) {
  if (revision === null)
    throw new ConflictError('the backup storage is being changed by others, try again');
  const snapshot = await (await units.cluster()).atLeast(revision, viewCatchUpTimeoutMs);
  await syncBackupSecrets(units, snapshot, clock.now());
  return render(snapshot);
}

function render(snapshot: ClusterSnapshot): BackupStorageBody {
  const { revision, backupStorage } = snapshot;
  if (backupStorage === null) return { revision, storage: null };
  const { location, origin, requests, answered, saved, failure } = backupStorage;
  const storage = {
    location,
    origin,
    savedAt: saved?.at ?? null,
    isRequested: requests > answered,
    pausedBy: backupPauseOf(snapshot),
    failure: failure === undefined ? null : { why: failure.why, since: failure.since },
  };
  return { revision, storage };
}
