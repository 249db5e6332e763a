import * as schemas from '@muster/protocol/schemas/journal-schemas';
import type { OperationsByPath } from '../v1/openapi.ts';

export const journalOperations = {
  '/v1/journal': {
    POST: {
      isReadOnly: true,
      deployers: 'caller',
      summary: 'Streams the journals of units from all their machines, merged by time.',
      description: 'Each line is one JSON object. One musterd serves 20 merged journals at a time.',
      body: schemas.journalRequest,
      responses: { 200: schemas.journalLine },
      contentType: 'application/x-ndjson',
      errors: ['not-found', 'not-placed', 'too-many-streams'],
    },
  },
  '/v1/local/journal': {
    GET: {
      roles: ['server'],
      summary: "Streams this machine's part of a merged journal.",
      description:
        "The caller sends exact names, because journalctl does not apply a followed pattern to new instances. When a unit is added, the caller reads that unit up to the machine's cursor, and then all units from there.",
      query: schemas.localJournalQuery,
      responses: { 200: schemas.localJournalLine },
      contentType: 'application/x-ndjson',
      isLocal: true,
      errors: ['too-many-streams'],
    },
  },
} as const satisfies OperationsByPath;
