import * as schemas from '@muster/protocol/schemas/limits-schemas';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const limitsOperations = {
  '/v1/limits': {
    GET: snapshotGetOperation(
      'The limits of all confined projects, and what these use.',
      schemas.projectLimitsResponse,
    ),
  },
  '/v1/limits/{project}': {
    PATCH: {
      summary: 'Confines a project, or changes its limits.',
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
