import * as Type from '@sinclair/typebox';
import { versionAnswer } from '@muster/protocol/schemas/cluster-answers';
import type { Operations } from '../v1/openapi.ts';

export const aboutOperations = {
  '/v1/version': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'Version and state of this musterd. Works without a store.',
      answers: { 200: versionAnswer },
      isLocal: true,
    },
  },
  '/v1/openapi.json': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'This document.',
      answers: { 200: Type.Object({}, { additionalProperties: true }) },
      isLocal: true,
    },
  },
} as const satisfies Operations;
