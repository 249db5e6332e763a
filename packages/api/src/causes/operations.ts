import { clusterProblemsResponse } from '@muster/protocol/schemas/cluster-responses';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const causeOperations = {
  '/v1/causes': {
    GET: snapshotGetOperation(
      'What is wrong in the cluster, why, and what can be done.',
      clusterProblemsResponse,
    ),
  },
} as const satisfies OperationsByPath;
