import * as cluster from '@muster/protocol/schemas/cluster-responses';
import * as requests from '@muster/protocol/schemas/requests';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const clusterOperations = {
  '/v1/cluster': {
    GET: snapshotGetOperation(
      'Returns the leader, counts and settings of the cluster.',
      cluster.clusterResponse,
    ),
    PATCH: {
      summary: 'Changes the given settings of the cluster.',
      body: requests.schedulerPolicyPatch,
      responses: { 200: cluster.schedulerPolicyResponse },
      errors: ['conflict', 'older-version', 'own-etcd', 'store-full'],
    },
  },
  '/v1/rebalance': {
    GET: snapshotGetOperation(
      'Returns the rebalance that is in progress or has failed.',
      cluster.rebalanceStatusResponse,
    ),
    POST: {
      changesUnits: true,
      summary: 'Starts a rebalance (202).',
      description:
        'The leader makes the moves of `/v1/rebalance/plan` in order. To follow them, repeat `GET /v1/rebalance` with `newerThan` until `rebalance` is null. A failed rebalance stays until it is deleted or another one starts.',
      body: requests.rebalanceRequest,
      responses: { 200: cluster.rebalanceBegunResponse, 202: cluster.rebalanceBegunResponse },
      errors: ['conflict', 'not-now', 'store-full'],
    },
    DELETE: {
      summary: 'Stops a rebalance after its current moves (202), or removes a failed one.',
      responses: { 200: cluster.rebalanceStoppedResponse, 202: cluster.rebalanceStoppedResponse },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/rebalance/plan': {
    GET: snapshotGetOperation(
      'Lists the moves that a rebalance would make now.',
      cluster.rebalancePlanResponse,
    ),
  },
} as const satisfies OperationsByPath;
