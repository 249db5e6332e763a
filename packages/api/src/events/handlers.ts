import type { ApiContext } from '../http/context.ts';
import type { HandlersOf } from '../http/router.ts';
import { EventStreams } from './event-streams.ts';
import type { eventOperations } from './operations.ts';

export function eventHandlers({ units, clock }: ApiContext): HandlersOf<typeof eventOperations> {
  const events = new EventStreams({ history: units.history, clock });
  return { '/v1/events': { GET: (exchange) => events.serve(exchange) } };
}
