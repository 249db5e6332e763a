import * as schemas from '@muster/protocol/schemas/limits-schemas';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const limitsOperations = {
  '/v1/limits': {
    GET: snapshotGetOperation(
      'Lists the limits of all projects that have any, and their usage.',
      schemas.projectLimitsResponse,
    ),
  },
  '/v1/limits/{project}': {
    PATCH: {
      summary:
        'Sets or changes the limits of a project, which also puts its units into the sandbox.',
      body: schemas.limitsRequest,
      responses: { 200: schemas.limitsWrittenResponse },
      errors: ['conflict', 'no-authority', 'older-version', 'refused', 'store-full'],
    },
    DELETE: {
      summary: 'Removes the limits of a project that has no units and no deployers.',
      responses: { 200: schemas.limitsWrittenResponse },
      errors: ['conflict', 'in-use', 'not-found', 'refused', 'store-full'],
    },
  },
} as const satisfies OperationsByPath;
