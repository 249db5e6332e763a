import { causesResponse } from '@muster/protocol/schemas/cluster-responses';
import { snapshotOperation } from '../v1/openapi.ts';
import type { Operations } from '../v1/openapi.ts';

export const causeOperations = {
  '/v1/causes': {
    GET: snapshotOperation(
      'What is wrong in the cluster, why, and what can be done.',
      causesResponse,
    ),
  },
} as const satisfies Operations;
