import { routeCaResponse, routesResponse } from '@muster/protocol/schemas/route-responses';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const ingressRouteOperations = {
  '/v1/routes': {
    GET: snapshotGetOperation(
      'Lists the routes with their instances and certificates, and the proxies.',
      routesResponse,
    ),
  },
  '/v1/routes/ca': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'Returns the certificate of the internal CA for routes.',
      description:
        'The error is `not-found` until a host needs this CA. A worker cannot read it from etcd, and asks the leader.',
      responses: { 200: routeCaResponse },
      errors: ['machine-unreachable', 'not-found'],
    },
  },
} as const satisfies OperationsByPath;
