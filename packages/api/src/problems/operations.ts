import { clusterProblemsResponse } from '@muster/protocol/schemas/cluster-responses';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const problemOperations = {
  '/v1/causes': {
    GET: snapshotGetOperation(
      'Lists the problems of the cluster, with their reasons and fixes.',
      clusterProblemsResponse,
    ),
  },
} as const satisfies OperationsByPath;
