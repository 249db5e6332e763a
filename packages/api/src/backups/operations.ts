import { backupArchiveBody, backupQuery } from '@muster/protocol/schemas/backup-schemas';
import { binaryContentType } from '../http/transfer.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const backupOperations = {
  '/v1/backup': {
    GET: {
      isAudited: true,
      summary:
        'A backup of the cluster, with its authorities and credentials. It is not encrypted.',
      query: backupQuery,
      contentType: binaryContentType,
      responses: { 200: backupArchiveBody },
      errors: ['own-etcd', 'too-many-streams', 'tree-missing'],
    },
  },
} as const satisfies OperationsByPath;
