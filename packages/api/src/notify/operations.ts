import * as schemas from '@muster/protocol/schemas/notify-schemas';
import { snapshotOperation } from '../v1/openapi.ts';
import type { Operations } from '../v1/openapi.ts';

export const notifyOperations = {
  '/v1/notify': {
    GET: snapshotOperation(
      'The settings of notifications without their URLs, and what is not delivered.',
      schemas.notifyAnswer,
    ),
    PATCH: {
      summary: 'Turns notifications on, or changes their settings.',
      body: schemas.notifyRequest,
      answers: { 200: schemas.notifyAnswer },
      errors: ['conflict', 'older-version', 'store-full'],
    },
    DELETE: {
      summary: 'Turns notifications off, and forgets the URLs and all unsent changes.',
      answers: { 200: schemas.notifyAnswer },
      errors: ['conflict'],
    },
  },
  '/v1/notify/test': {
    POST: {
      summary: 'Sends a message without changes from this machine, and calls the heartbeat.',
      answers: { 200: schemas.notifyTestAnswer },
      errors: ['conflict'],
    },
  },
} as const satisfies Operations;
