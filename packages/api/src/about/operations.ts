import * as Type from '@sinclair/typebox';
import { versionResponse } from '@muster/protocol/schemas/cluster-responses';
import type { OperationsByPath } from '../v1/openapi.ts';

export const apiInfoOperations = {
  '/v1/version': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'Version and state of this musterd. Works without a store.',
      responses: { 200: versionResponse },
      isLocal: true,
    },
  },
  '/v1/openapi.json': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'This document.',
      responses: { 200: Type.Object({}, { additionalProperties: true }) },
      isLocal: true,
    },
  },
} as const satisfies OperationsByPath;
