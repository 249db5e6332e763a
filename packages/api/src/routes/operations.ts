import { routeCaResponse, routesResponse } from '@muster/protocol/schemas/route-responses';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const ingressRouteOperations = {
  '/v1/routes': {
    GET: snapshotGetOperation(
      'The routes of units with their copies and certificates, and the proxies.',
      routesResponse,
    ),
  },
  '/v1/routes/ca': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'The certificate of the internal CA for routes.',
      responses: { 200: routeCaResponse },
      errors: ['machine-unreachable', 'not-found'],
    },
  },
} as const satisfies OperationsByPath;
