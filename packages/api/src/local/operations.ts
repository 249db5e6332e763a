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
      summary: 'Returns what this machine knows about its etcd, and its newest notice.',
      responses: { 200: localEtcdStatusResponse },
    },
    PUT: {
      ...common,
      summary: 'Delivers a notice. A wrong signature gives status 400.',
      body: signedRestoreNotice,
      responses: { 200: restoreNoticeResponse },
    },
  },
} as const satisfies OperationsByPath;
