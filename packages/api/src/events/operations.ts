import { eventResponse, eventsHeaders, eventsQuery } from '@muster/protocol/schemas/event-schemas';
import type { OperationsByPath } from '../v1/openapi.ts';

export const eventOperations = {
  '/v1/events': {
    GET: {
      roles: ['reader'],
      summary: 'Streams past and future events.',
      query: eventsQuery,
      headers: eventsHeaders,
      responses: { 200: eventResponse },
      contentType: 'text/event-stream; charset=utf-8',
      errors: ['compacted', 'too-many-streams'],
    },
  },
} as const satisfies OperationsByPath;
