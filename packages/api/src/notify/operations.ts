import * as schemas from '@muster/protocol/schemas/notify-schemas';
import { snapshotOperation } from '../v1/openapi.ts';
import type { Operations } from '../v1/openapi.ts';

export const notifyOperations = {
  '/v1/notify': {
    GET: snapshotOperation(
      'The settings of notifications without their URLs, and what is not delivered.',
      schemas.notifyResponse,
    ),
    PATCH: {
      summary: 'Turns notifications on, or changes their settings.',
      body: schemas.notifyRequest,
      responses: { 200: schemas.notifyResponse },
      errors: ['conflict', 'older-version', 'store-full'],
    },
    DELETE: {
      summary: 'Turns notifications off, and forgets the URLs and all unsent changes.',
      responses: { 200: schemas.notifyResponse },
      errors: ['conflict'],
    },
  },
  '/v1/notify/test': {
    POST: {
      summary: 'Sends a message without changes from this machine, and calls the heartbeat.',
      responses: { 200: schemas.notifyTestResponse },
      errors: ['conflict'],
    },
  },
} as const satisfies Operations;
