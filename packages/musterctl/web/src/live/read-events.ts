import type { ErrorBody } from '@muster/protocol/bodies';
import type { EventBody } from '@muster/protocol/schemas/event';
import { RequestError, streamResponseLines } from './requests.ts';

/** The stream is aborted after this long without data. musterd sends a keep-alive every 15 s. */
const silenceMs = 40_000;

/**
 * Reads server-sent events with `fetch`, because an EventSource cannot send the token.
 * @returns batches of events, each with the id to resume from, if the batch had one
 */
export async function* readEvents(
  query: string,
  signal?: AbortSignal,
): AsyncGenerator<{ events: EventBody[]; position: string | null }> {
  const over = new AbortController();
  const end = (): void => over.abort();
  signal?.addEventListener('abort', end);
  let silence = setTimeout(end, silenceMs);
  let fields: { id?: string; event?: string; data?: string } = {};
  try {
    for await (const lines of streamResponseLines(`v1/events?${query}`, over.signal)) {
      clearTimeout(silence);
      silence = setTimeout(end, silenceMs);
      const events: EventBody[] = [];
      let position: string | null = null;
      for (const line of lines) {
        const name = line.slice(0, line.indexOf(': '));
        if (name === 'id' || name === 'event' || name === 'data')
          fields[name] = line.slice(name.length + 2);
        if (line !== '') continue;
        const { id, event, data } = fields;
        fields = {};
        position = id ?? position;
        if (data === undefined || event === 'end') continue;
        if (event === 'error') throw streamError(JSON.parse(data));
        events.push(JSON.parse(data));
      }
      yield { events, position };
    }
  } finally {
    clearTimeout(silence);
    signal?.removeEventListener('abort', end);
  }
}

function streamError(body: ErrorBody['error']): RequestError {
  return new RequestError(body.code === 'compacted' ? 410 : 503, body.message);
}
