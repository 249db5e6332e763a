import * as cluster from '@muster/protocol/schemas/cluster-responses';
import * as requests from '@muster/protocol/schemas/requests';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const clusterOperations = {
  '/v1/cluster': {
    GET: snapshotGetOperation('Leader, counts, settings and problems.', cluster.clusterResponse),
    PATCH: {
      summary: 'Changes the settings that are named.',
      body: requests.schedulerPolicyPatch,
      responses: { 200: cluster.schedulerPolicyResponse },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/rebalance': {
    GET: snapshotGetOperation(
      'The rebalance that is under way, or has failed.',
      cluster.rebalanceStatusResponse,
    ),
    POST: {
      changesUnits: true,
      summary: 'Starts a rebalance (202).',
      body: requests.rebalanceRequest,
      responses: { 200: cluster.rebalanceBegunResponse, 202: cluster.rebalanceBegunResponse },
      errors: ['conflict', 'not-now', 'store-full'],
    },
    DELETE: {
      summary: 'Begins no more moves (202), or removes a failed rebalance.',
      responses: { 200: cluster.rebalanceStoppedResponse, 202: cluster.rebalanceStoppedResponse },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/rebalance/plan': {
    GET: snapshotGetOperation(
      'The moves that a rebalance would make now.',
      cluster.rebalancePlanResponse,
    ),
  },
} as const satisfies OperationsByPath;
