import {
  noticeResponse,
  signedNotice,
  storeReportResponse,
} from '@muster/protocol/schemas/store-schemas';
import type { Operations } from '../v1/openapi.ts';

const common = {
  roles: ['server'],
  isForRecovery: true,
  isLocal: true,
  errors: ['no-authority'],
} as const;

export const localStoreOperations = {
  '/v1/local/store': {
    GET: {
      ...common,
      summary: 'What this machine knows of its store, and its newest notice. For other daemons.',
      responses: { 200: storeReportResponse },
    },
    PUT: {
      ...common,
      summary: 'Tells this machine of a restore, or of new servers. For other daemons.',
      body: signedNotice,
      responses: { 200: noticeResponse },
    },
  },
} as const satisfies Operations;
