import {
  restoreNoticeResponse,
  signedRestoreNotice,
  localEtcdStatusResponse,
} from '@muster/protocol/schemas/store-schemas';
import type { OperationsByPath } from '../v1/openapi.ts';

const common = {
  roles: ['server'],
  isForRecovery: true,
  isLocal: true,
  errors: ['no-authority'],
} as const;

export const localEtcdStatusOperations = {
  '/v1/local/store': {
    GET: {
      ...common,
      summary: 'What this machine knows of its store, and its newest notice. For other daemons.',
      responses: { 200: localEtcdStatusResponse },
    },
    PUT: {
      ...common,
      summary: 'Tells this machine of a restore, or of new servers. For other daemons.',
      body: signedRestoreNotice,
      responses: { 200: restoreNoticeResponse },
    },
  },
} as const satisfies OperationsByPath;
