import {
  usageCountersResponse,
  usageQuery,
  usageResponse,
} from '@muster/protocol/schemas/use-schemas';
import type { OperationsByPath } from '../v1/openapi.ts';

export const usageOperations = {
  '/v1/use': {
    GET: {
      roles: ['reader'],
      summary: 'The counters of CPU, memory and I/O of each unit. Its machine is asked now.',
      query: usageQuery,
      responses: { 200: usageResponse },
      errors: ['not-found', 'too-many-streams'],
    },
  },
  '/v1/local/counters': {
    GET: {
      roles: ['server'],
      summary: 'The counters of the units of this machine. For other daemons.',
      responses: { 200: usageCountersResponse },
      isLocal: true,
      errors: ['systemd-unavailable'],
    },
  },
} as const satisfies OperationsByPath;
