import { timersResponse } from '@muster/protocol/schemas/timer-responses';
import { snapshotOperation } from '../v1/openapi.ts';
import type { Operations } from '../v1/openapi.ts';

export const timerOperations = {
  '/v1/timers': {
    GET: snapshotOperation(
      'The timers, with their next and last triggers and the last result.',
      timersResponse,
    ),
  },
} as const satisfies Operations;
