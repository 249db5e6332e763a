import * as cluster from '@muster/protocol/schemas/cluster-answers';
import * as requests from '@muster/protocol/schemas/requests';
import { snapshotOperation } from '../v1/openapi.ts';
import type { Operations } from '../v1/openapi.ts';

export const clusterOperations = {
  '/v1/cluster': {
    GET: snapshotOperation('Leader, counts, settings and problems.', cluster.clusterAnswer),
    PATCH: {
      summary: 'Changes the settings that are named.',
      body: requests.policyPatch,
      answers: { 200: cluster.policyAnswer },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/rebalance': {
    GET: snapshotOperation(
      'The rebalance that is under way, or has failed.',
      cluster.rebalanceStatusAnswer,
    ),
    POST: {
      changesUnits: true,
      summary: 'Starts a rebalance (202).',
      body: requests.rebalanceRequest,
      answers: { 200: cluster.rebalanceBegunAnswer, 202: cluster.rebalanceBegunAnswer },
      errors: ['conflict', 'not-now', 'store-full'],
    },
    DELETE: {
      summary: 'Begins no more moves (202), or removes a failed rebalance.',
      answers: { 200: cluster.rebalanceStoppedAnswer, 202: cluster.rebalanceStoppedAnswer },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/rebalance/plan': {
    GET: snapshotOperation(
      'The moves that a rebalance would make now.',
      cluster.rebalancePlanAnswer,
    ),
  },
} as const satisfies Operations;
