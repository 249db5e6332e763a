import { routeAuthorityAnswer, routesAnswer } from '@muster/protocol/schemas/route-answers';
import { snapshotOperation } from '../v1/openapi.ts';
import type { Operations } from '../v1/openapi.ts';

export const routeOperations = {
  '/v1/routes': {
    GET: snapshotOperation(
      'The routes of units with their copies and certificates, and the proxies.',
      routesAnswer,
    ),
  },
  '/v1/routes/ca': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'The certificate of the internal CA for routes.',
      answers: { 200: routeAuthorityAnswer },
      errors: ['machine-unreachable', 'not-found'],
    },
  },
} as const satisfies Operations;
