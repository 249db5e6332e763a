import type { EventBody, EventsError } from '@muster/protocol/schemas/event';
import { parseSse } from '@muster/protocol/sse';
import type { ServerSentEvent } from '@muster/protocol/sse';
import { ApiError } from './api-error.ts';
import { UnreachableError } from './endpoint.ts';

/**
 * Selects events. `units`, `machines` and `types` are filters: an event has to match one value of
 * each filter that is present.
 */
export interface EventsQuery {
  /**
   * An event id or a revision; only later events are sent. `0` selects all stored events. The
   * default is new events if `follow` is true, and otherwise all stored events.
   */
  readonly after?: string;
  /** If false, the stream ends after the events up to now. The default is true. */
  readonly follow?: boolean;
  /** Unit names or glob patterns. */
  readonly units?: readonly string[];
  /** Machine ids. */
  readonly machines?: readonly string[];
  readonly types?: readonly string[];
}

/** One item of the event stream. Pass `id` as `after` to resume the stream behind it. */
export type EventStreamItem =
  | { readonly type: 'event'; readonly id: string; readonly event: EventBody }
  | { readonly type: 'position'; readonly id: string }
  | { readonly type: 'end'; readonly id: string };

export function eventsQueryString({ after, follow, units, machines, types }: EventsQuery): string {
  const query = new URLSearchParams();
  if (after !== undefined) query.set('after', after);
  if (follow !== undefined) query.set('follow', String(follow));
  for (const unit of units ?? []) query.append('unit', unit);
  for (const machine of machines ?? []) query.append('machine', machine);
  for (const type of types ?? []) query.append('type', type);
  return query.toString();
}

/**
 * @param shown - the endpoint as messages name it
 * @throws {UnreachableError} when the response stops without a line `end`
 */
export async function* readEvents(
  pieces: AsyncIterable<Uint8Array>,
  shown: string,
): AsyncGenerator<EventStreamItem> {
  for await (const sent of parseSse(pieces)) {
    const line = lineOf(sent);
    if (line === null) continue;
    yield line;
    if (line.type === 'end') return;
  }
  throw new UnreachableError(`musterd at ${shown} ended the events early`);
}

/** Returns null for an event without an id, which musterd does not send. */
function lineOf({ id, event, data }: ServerSentEvent): EventStreamItem | null {
  if (event === 'error' && data !== null) {
    const error: EventsError = JSON.parse(data);
    throw new ApiError(error.code === 'compacted' ? 410 : 503, { error });
  }
  if (id === null) return null;
  if (data === null) return { type: 'position', id };
  if (event === 'end') return { type: 'end', id };
  const body: EventBody = JSON.parse(data);
  return { type: 'event', id, event: body };
}
