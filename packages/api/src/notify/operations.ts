import * as schemas from '@muster/protocol/schemas/notify-schemas';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const notifyOperations = {
  '/v1/notify': {
    GET: snapshotGetOperation(
      'Returns the alert settings without their URLs, and what is not delivered yet.',
      schemas.alertSettingsResponse,
    ),
    PATCH: {
      summary: 'Turns alerts on, or changes their settings.',
      body: schemas.alertSettingsPatch,
      responses: { 200: schemas.alertSettingsResponse },
      errors: ['conflict', 'older-version', 'store-full'],
    },
    DELETE: {
      summary: 'Turns alerts off, and removes the URLs and all unsent changes.',
      responses: { 200: schemas.alertSettingsResponse },
      errors: ['conflict'],
    },
  },
  '/v1/notify/test': {
    POST: {
      summary: 'Sends a test message from this machine, and calls the heartbeat.',
      responses: { 200: schemas.alertTestResponse },
      errors: ['conflict'],
    },
  },
} as const satisfies OperationsByPath;
