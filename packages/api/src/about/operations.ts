import * as Type from '@sinclair/typebox';
import { versionResponse } from '@muster/protocol/schemas/cluster-responses';
import type { OperationsByPath } from '../v1/openapi.ts';

export const apiInfoOperations = {
  '/v1/version': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary:
        "Returns the version and state of this musterd, and the caller's role. It works without etcd.",
      responses: { 200: versionResponse },
      isLocal: true,
    },
  },
  '/v1/openapi.json': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'Returns the OpenAPI document.',
      responses: { 200: Type.Object({}, { additionalProperties: true }) },
      isLocal: true,
    },
  },
} as const satisfies OperationsByPath;
