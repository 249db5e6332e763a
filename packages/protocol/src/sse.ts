import { splitLines } from './journal.ts';

/**
 * Server-sent events, as browsers' EventSource reads them.
 * @see https://html.spec.whatwg.org/multipage/server-sent-events.html
 */
export interface ServerSentEvent {
  /** Null if the event does not change the last id. */
  readonly id: string | null;
  /** `message` when the event has no type. */
  readonly event: string;
  /** Null if there is no data. An EventSource takes only the id from such an event. */
  readonly data: string | null;
}

/** @param data - must not contain line breaks, as is true for the output of JSON.stringify */
export function formatSse({ id, event, data }: Partial<ServerSentEvent>): string {
  return [
    ...(id == null ? [] : [`id: ${id}\n`]),
    ...(event === undefined ? [] : [`event: ${event}\n`]),
    ...(data == null ? [] : [`data: ${data}\n`]),
    '\n',
  ].join('');
}

/** An empty comment, which serves as a keep-alive. */
export const sseKeepAlive = ':\n';

/** Tells an EventSource how long to wait before it reconnects. */
export function sseRetry(ms: number): string {
  return `retry: ${ms}\n`;
}

/**
 * Reads server-sent events from chunks of any size. Lines end with LF or CR LF. An incomplete event
 * at the end is dropped.
 */
export async function* parseSse(
  pieces: AsyncIterable<Uint8Array>,
): AsyncGenerator<ServerSentEvent> {
  let id: string | null = null;
  let event = '';
  let data: string[] = [];
  for await (const line of linesOf(pieces)) {
    if (line === '') {
      if (id !== null || data.length > 0) {
        const text = data.length === 0 ? null : data.join('\n');
        yield { id, event: event === '' ? 'message' : event, data: text };
      }
      id = null;
      event = '';
      data = [];
      continue;
    }
    const [, name = '', value = ''] = /^([^:]*):? ?(.*)$/s.exec(line) ?? [];
    if (name === 'id') id = value;
    else if (name === 'event') event = value;
    else if (name === 'data') data.push(value);
  }
}

async function* linesOf(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  for await (const lines of splitLines(pieces, Infinity)) {
    for (const line of lines) yield line?.replace(/\r$/, '') ?? '';
  }
}
