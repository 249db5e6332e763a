import { backupArchiveBody, backupQuery } from '@muster/protocol/schemas/backup-schemas';
import { binaryContentType } from '../http/transfer.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const backupOperations = {
  '/v1/backup': {
    GET: {
      isAudited: true,
      summary: 'Downloads a backup of the cluster.',
      description:
        '**The backup is not encrypted, and contains the CA keys and all secrets.** The audit log records who asked, and whether the response `isComplete`. A worker refuses, and names the servers. A server sends two backups at a time. It sends `102 Processing` every 2 s until the response begins, cuts the connection after a later failure, and drops a client that reads nothing for 60 s. A backup needs no majority; `manifest.json` then has `lacksMajority`. If musterd has not read etcd since it started, it knows no revocations, and serves backups only on its socket.',
      query: backupQuery,
      contentType: binaryContentType,
      responses: { 200: backupArchiveBody },
      errors: ['own-etcd', 'too-many-streams', 'tree-missing'],
    },
  },
} as const satisfies OperationsByPath;
