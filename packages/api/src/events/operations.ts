import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { perServer } from '@muster/control/common/context';
import type { ControlContext } from '@muster/control/common/context';
import { HistoryCompactedError } from '@muster/core/interfaces/history';
import type { ChangeBatch, HistoryQuery } from '@muster/core/interfaces/history';
import type { Clock } from '@muster/core/runtime/clock';
import { InvalidInputError, MusterError } from '@muster/core/runtime/errors';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { compileGlob } from '@muster/core/text/glob';
import { eventTypes } from '@muster/protocol/schemas/event';
import type { EventBody, EventsEnd, EventsError, EventType } from '@muster/protocol/schemas/event';
import { formatSse, sseKeepAlive, sseRetry } from '@muster/protocol/sse';
import { eventsHeaders, eventsQuery } from '@muster/protocol/schemas/event-schemas';
import { quoted } from '@muster/protocol/schemas/quoted';
import { endStreamOnClientClose, writeStreamHeaders } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { validateMachineId } from '../v1/read-request.ts';
import { formatEventCursor, parseEventCursor } from './cursor.ts';
import type { EventCursor } from './cursor.ts';
import { deriveEvents } from './derive-events.ts';
import { isRoutineSyncEvent } from './routine-syncs.ts';

/** Each stream needs its own watch in etcd. */
const streams = perServer(() => new StreamLimit(100, 'streams of events'));
const keepAliveMs = 15_000;
const retryMs = 1000;

export const eventOperations = defineOperations({
  '/v1/events': {
    GET: {
      roles: ['reader'],
      summary: 'Streams past and future events.',
      query: eventsQuery,
      headers: eventsHeaders,
      errors: ['compacted', 'too-many-streams'],
      handle: serve,
    },
  },
});

async function streamEvents(
  exchange: HttpExchange,
  { units, clock }: ControlContext,
  { after, follow, isWanted: matches }: EventsRequest,
): Promise<void> {
  const { req, res, signal, query } = exchange;
  const reader = await units.history.open({ after: revisionBefore(after), follow, signal });
  const view = query.has('unit') ? null : await units.cluster();
  const isWanted = (event: EventBody): boolean =>
    matches(event) && (view === null || !isRoutineSyncEvent(event, view.snapshot()));
  const position = typeof after === 'string' ? { revision: reader.after, index: null } : after;
  const out = new EventOutput(begin(req, res), { clock, signal, isWanted, position });
  if (follow) endStreamOnClientClose(req, res);
  try {
    await out.begin();
    for await (const batch of reader.batches) await out.batch(batch);
    if (!signal.aborted) await out.end();
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof MusterError)) throw error;
    await out.fail(error);
  } finally {
    out.close();
    res.end();
  }
}

/** If the client has seen only some events of a transaction, the transaction is read again. */
function revisionBefore(after: EventsRequest['after']): HistoryQuery['after'] {
  if (typeof after === 'string') return after;
  return after.index === null ? after.revision : after.revision - 1;
}

function begin(req: IncomingMessage, res: ServerResponse): ServerResponse {
  writeStreamHeaders(req, res, 200, {
    'Content-Type': 'text/event-stream; charset=utf-8',
    'Cache-Control': 'no-store',
  });
  res.flushHeaders();
  return res;
}

/** Serialises an event with its fields in a fixed order, which is easier for people to read. */
function dataOf(event: EventBody): string {
  const { id, revision, index, type, time, unit, machine, by, reason, text, details } = event;
  const common = { id, revision, index, type, time, unit, machine, by, reason };
  return JSON.stringify({ ...common, text, details });
}

interface EventOutputOptions extends Pick<EventsRequest, 'isWanted'> {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** The position up to which the client has already received events. */
  readonly position: EventCursor;
}

/** Writes events to one client at its reading speed, and keep-alives when there are none. */
class EventOutput {
  readonly #res: ServerResponse;
  readonly #options: EventOutputOptions;
  readonly #closed = new AbortController();
  #position: EventCursor;
  #sentId = '';
  #isBlocked = false;

  constructor(res: ServerResponse, options: EventOutputOptions) {
    this.#res = res;
    this.#options = options;
    this.#position = options.position;
  }

  /** Sends the position at once, so that a client can resume even before its first event. */
  async begin(): Promise<void> {
    await this.#write(`${sseRetry(retryMs)}${this.#positionLine()}`);
    void this.#keepAlive();
  }

  async batch(batch: ChangeBatch): Promise<void> {
    const { isWanted } = this.#options;
    const events = deriveEvents(batch).filter((event) => !this.#isSeen(event) && isWanted(event));
    const last = events.at(-1);
    if (last !== undefined) {
      const lines = events.map((event) =>
        formatSse({ id: event.id, event: event.type, data: dataOf(event) }),
      );
      this.#sentId = last.id;
      await this.#write(lines.join(''));
    }
    this.#position = { revision: batch.revision, index: null };
  }

  async end(): Promise<void> {
    const { revision } = this.#position;
    const data: EventsEnd = { revision };
    const id = formatEventCursor(this.#position);
    await this.#write(formatSse({ id, event: 'end', data: JSON.stringify(data) }));
  }

  async fail(error: MusterError): Promise<void> {
    const { code, message } = error;
    const more = error instanceof HistoryCompactedError ? { oldest: error.oldest } : {};
    const data: EventsError = { code, message, ...more };
    await this.#write(formatSse({ event: 'error', data: JSON.stringify(data) }));
  }

  close(): void {
    this.#closed.abort();
  }

  #isSeen({ revision, index }: EventBody): boolean {
    const { revision: seen, index: upTo } = this.#options.position;
    return revision < seen || (revision === seen && (upTo === null || index <= upTo));
  }

  /** Moves the client's position forward even if no event has matched its filters. */
  #positionLine(): string {
    const id = formatEventCursor(this.#position);
    if (id === this.#sentId) return sseKeepAlive;
    this.#sentId = id;
    return formatSse({ id });
  }

  async #keepAlive(): Promise<void> {
    const { signal } = this.#closed;
    const { clock } = this.#options;
    const period = { clock, everyMs: keepAliveMs, firstAfterMs: keepAliveMs, signal };
    await runPeriodically(period, () => {
      if (!this.#isBlocked) this.#res.write(this.#positionLine());
    });
  }

  async #write(text: string): Promise<void> {
    if (this.#res.write(text)) return;
    this.#isBlocked = true;
    await once(this.#res, 'drain', { signal: this.#options.signal });
    this.#isBlocked = false;
  }
}

interface EventsRequest {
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
function readEventsRequest(query: URLSearchParams, lastEventId: string | undefined): EventsRequest {
  const unknown = query.keys().find((name) => !known.includes(name));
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

/** Serves the events of the cluster as server-sent events. */
async function serve(exchange: HttpExchange, context: ControlContext): Promise<void> {
  const { req, res, query } = exchange;
  const header = req.headers['last-event-id'];
  const request = readEventsRequest(query, typeof header === 'string' ? header : undefined);
  await streams(context).run(async () => {
    if (req.method === 'HEAD') begin(req, res).end();
    else await streamEvents(exchange, context, request);
  });
}
