import { compileGlob, InvalidInputError } from '@muster/core';
import { eventTypes } from '@muster/protocol';
import type { EventBody, EventType } from '@muster/protocol';
import { eventsQuery } from '@muster/protocol/schemas/event-schemas';
import { quoted } from '@muster/protocol/schemas/quoted';
import { validateMachineId } from '../v1/read-request.ts';
import { parseEventCursor } from './cursor.ts';
import type { EventCursor } from './cursor.ts';

export interface EventsRequest {
  /** Where the stream begins. `oldest` means all stored events, and `now` only new ones. */
  readonly after: EventCursor | 'oldest' | 'now';
  readonly follow: boolean;
  readonly isWanted: (event: EventBody) => boolean;
}

const known = Object.keys(eventsQuery.properties);

/**
 * @param lastEventId - the header `Last-Event-ID`, which an EventSource sends when it reconnects.
 *   It takes precedence over `after`.
 * @throws {InvalidInputError} naming the parameter
 */
export function readEventsRequest(
  query: URLSearchParams,
  lastEventId: string | undefined,
): EventsRequest {
  const unknown = [...query.keys()].find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new InvalidInputError(
      `unknown parameter ${quoted(unknown)}; known are ${known.join(', ')}`,
    );
  }
  const follow = readFollow(query);
  return { follow, after: readAfter(query, lastEventId, follow), isWanted: readFilter(query) };
}

function readFollow(query: URLSearchParams): boolean {
  const follow = single(query, 'follow') ?? 'true';
  if (follow === 'true' || follow === 'false') return follow === 'true';
  throw new InvalidInputError(`follow must be true or false, not ${quoted(follow)}`);
}

/** By default a following stream has only new events, and any other has all stored events. */
function readAfter(
  query: URLSearchParams,
  lastEventId: string | undefined,
  follow: boolean,
): EventsRequest['after'] {
  const after = single(query, 'after');
  const name = lastEventId === undefined ? 'after' : 'Last-Event-ID';
  const text = lastEventId ?? after;
  if (text === null) return follow ? 'now' : 'oldest';
  const cursor = parseEventCursor(text);
  if (cursor === null) {
    throw new InvalidInputError(`${name} must be REVISION or REVISION.INDEX, not ${quoted(text)}`);
  }
  return cursor.revision === 0 ? 'oldest' : cursor;
}

/** An event has to match one value of each filter that is present. */
function readFilter(query: URLSearchParams): EventsRequest['isWanted'] {
  const units = query.getAll('unit').map((pattern) => {
    const glob = compileGlob(pattern);
    if (!glob.isMalformed && pattern !== '') return glob;
    throw new InvalidInputError(`unit ${quoted(pattern)} is not a pattern for unit names`);
  });
  const machines = new Set(query.getAll('machine').map(validateMachineId));
  const types = new Set(query.getAll('type').map(readType));
  return ({ unit, machine, type }) =>
    (units.length === 0 || (unit !== null && units.some((glob) => glob.matches(unit)))) &&
    (machines.size === 0 || (machine !== null && machines.has(machine))) &&
    (types.size === 0 || types.has(type));
}

function readType(text: string): EventType {
  const type = eventTypes.find((each) => each === text);
  if (type !== undefined) return type;
  throw new InvalidInputError(`type ${quoted(text)} is none of ${eventTypes.join(', ')}`);
}

function single(query: URLSearchParams, name: string): string | null {
  const [first = null, ...others] = query.getAll(name);
  if (others.length === 0) return first;
  throw new InvalidInputError(`${name} is given more than once`);
}
