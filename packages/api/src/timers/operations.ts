import { timersResponse } from '@muster/protocol/schemas/timer-responses';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const timerOperations = {
  '/v1/timers': {
    GET: snapshotGetOperation('Lists the timers, with their next and last runs.', timersResponse),
  },
} as const satisfies OperationsByPath;
