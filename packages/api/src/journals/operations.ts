import * as schemas from '@muster/protocol/schemas/journal-schemas';
import type { OperationsByPath } from '../v1/openapi.ts';

export const journalOperations = {
  '/v1/journal': {
    POST: {
      isReadOnly: true,
      deployers: 'caller',
      summary: 'The journals of units on all their machines, merged by time, as lines of JSON.',
      body: schemas.journalRequest,
      responses: { 200: schemas.journalLine },
      contentType: 'application/x-ndjson',
      errors: ['not-found', 'not-placed', 'too-many-streams'],
    },
  },
  '/v1/local/journal': {
    GET: {
      roles: ['server'],
      summary: 'The journal of several units on this machine. For other daemons.',
      query: schemas.localJournalQuery,
      responses: { 200: schemas.localJournalLine },
      contentType: 'application/x-ndjson',
      isLocal: true,
      errors: ['too-many-streams'],
    },
  },
} as const satisfies OperationsByPath;
