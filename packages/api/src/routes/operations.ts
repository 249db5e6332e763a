import { routeAuthorityResponse, routesResponse } from '@muster/protocol/schemas/route-responses';
import { snapshotOperation } from '../v1/openapi.ts';
import type { Operations } from '../v1/openapi.ts';

export const routeOperations = {
  '/v1/routes': {
    GET: snapshotOperation(
      'The routes of units with their copies and certificates, and the proxies.',
      routesResponse,
    ),
  },
  '/v1/routes/ca': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'The certificate of the internal CA for routes.',
      responses: { 200: routeAuthorityResponse },
      errors: ['machine-unreachable', 'not-found'],
    },
  },
} as const satisfies Operations;
