import { backoffMs } from '@muster/core/runtime/backoff';
import { realTimer } from '@muster/core/runtime/timeout';
import { ApiError } from './api-error.ts';
import { UnreachableError } from './endpoint.ts';
import type { EventStreamItem, EventsQuery } from './read-events.ts';

export interface EventReconnectOptions {
  readonly signal?: AbortSignal;
  /** Called once when the stream is interrupted, not again for each failed attempt to reconnect. */
  readonly onInterruption?: (error: Error) => void;
  /** Called when the stream continues after an interruption. */
  readonly onResumption?: () => void;
  /** Waits before the next attempt. Resolves early when the signal aborts. Default: real time. */
  readonly sleep?: (ms: number, signal: AbortSignal) => Promise<void>;
}

const firstRetryMs = 200;
const maxRetryMs = 5000;

/**
 * Reads events across restarts of musterd and outages. After an interruption it reconnects and
 * continues after the last event that it has yielded, so events are neither lost nor repeated. Ends
 * when the signal aborts, or with the line `end`.
 * @throws {UnreachableError} when the first connection fails
 * @throws {ApiError} when the API refuses the query, and another attempt would not help
 */
export async function* streamEventsWithRetry(
  open: (query: EventsQuery, signal: AbortSignal) => AsyncIterable<EventStreamItem>,
  query: EventsQuery,
  options: EventReconnectOptions = {},
): AsyncGenerator<EventStreamItem> {
  const { signal = new AbortController().signal, sleep = realTimer.sleep } = options;
  let position: string | null = null;
  let failures = 0;
  while (!signal.aborted) {
    try {
      const rest: EventsQuery = position === null ? query : { ...query, after: position };
      for await (const line of open(rest, signal)) {
        if (failures > 0) options.onResumption?.();
        failures = 0;
        position = line.id;
        yield line;
        if (line.type === 'end') return;
      }
    } catch (error) {
      if (signal.aborted) return;
      if (position === null || !isTemporary(error)) throw error;
      failures += 1;
      if (failures === 1) options.onInterruption?.(error);
      await sleep(backoffMs(failures, firstRetryMs, maxRetryMs), signal);
    }
  }
}

/** Whether another attempt may succeed. */
function isTemporary(error: unknown): error is Error {
  if (error instanceof UnreachableError) return true;
  return (
    error instanceof ApiError &&
    error.status === 503 &&
    (error.code === 'store-unavailable' || error.code === 'too-many-streams')
  );
}
