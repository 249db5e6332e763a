import * as schemas from '@muster/protocol/schemas/limits-schemas';
import { snapshotOperation } from '../v1/openapi.ts';
import type { Operations } from '../v1/openapi.ts';

export const limitsOperations = {
  '/v1/limits': {
    GET: snapshotOperation(
      'The limits of all confined projects, and what these use.',
      schemas.limitsAnswer,
    ),
  },
  '/v1/limits/{project}': {
    PATCH: {
      summary: 'Confines a project, or changes its limits.',
      body: schemas.limitsRequest,
      answers: { 200: schemas.limitsWrittenAnswer },
      errors: ['conflict', 'no-authority', 'older-version', 'refused', 'store-full'],
    },
    DELETE: {
      summary: 'Removes the limits of a project that has no units and no deployers.',
      answers: { 200: schemas.limitsWrittenAnswer },
      errors: ['conflict', 'in-use', 'not-found', 'refused', 'store-full'],
    },
  },
} as const satisfies Operations;
