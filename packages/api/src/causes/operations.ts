import { causesAnswer } from '@muster/protocol/schemas/cluster-answers';
import { listQuery } from '@muster/protocol/schemas/queries';
import type { Operations } from '../v1/openapi.ts';

export const causeOperations = {
  '/v1/causes': {
    GET: {
      roles: ['reader'],
      summary: 'What is wrong in the cluster, why, and what can be done.',
      query: listQuery,
      answers: { 200: causesAnswer },
    },
  },
} as const satisfies Operations;
