import type { ErrorBody } from '@muster/protocol/bodies';
import { loadFromStorage, saveToStorage } from './storage.ts';
import { sleep } from './waiting.ts';

/* Requests to `musterctl web`. All addresses are relative, so that a proxy can use any path. */

export interface UserPermissions {
  readonly canWrite: boolean;
  /** Whether the user may read unit files and journals. */
  readonly canInspect: boolean;
  /** A deployer has these rights only for the units of this project. */
  readonly project?: string;
  /** The project whose journals a reader may read, or `*` for all. */
  readonly logs?: string;
}

export class RequestError extends Error {
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export const hasHttpStatus = (error: unknown, status: number): error is RequestError =>
  error instanceof RequestError && error.status === status;

export const messageOf = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);

export const unitApiPath = (name: string): string => `v1/units/${encodeURIComponent(name)}`;

/** The request timeout. It exceeds musterctl's own, whose error message is more helpful. */
const timeoutMs = 35_000;

async function call(path: string, signal: AbortSignal, body?: object): Promise<Response> {
  const token = loadFromStorage('token');
  const response = await fetch(path, {
    signal,
    cache: 'no-store',
    headers: {
      ...(token && { Authorization: `Bearer ${token}` }),
      ...(body && { 'Content-Type': 'application/json' }),
    },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  }).catch(() => {
    throw new RequestError(0, 'musterctl web does not respond');
  });
  if (response.ok) return response;
  // The body may not be JSON, because a reverse proxy sends its own error pages.
  const { error }: Partial<ErrorBody> = await response.json().catch(() => ({}));
  const { status } = response;
  throw new RequestError(status, error ? error.message : `the response has status ${status}`);
}

/** Makes a GET request, or with a body a POST request. @throws {RequestError} */
export async function requestJson<T>(path: string, body?: object): Promise<T> {
  return (await call(path, AbortSignal.timeout(timeoutMs), body)).json();
}

/**
 * Streams a response as batches of lines. An empty first batch signals that it has begun.
 * @param limit - longer lines are truncated to this length
 */
export async function* streamResponseLines(
  path: string,
  signal: AbortSignal,
  limit = Infinity,
): AsyncGenerator<string[]> {
  const reader = (await call(path, signal)).body?.getReader();
  if (reader === undefined) return;
  const decoder = new TextDecoder();
  let rest = '';
  try {
    yield [];
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
      const lines = (rest + decoder.decode(piece.value, { stream: true }))
        .split('\n')
        .map((line) => line.slice(0, limit));
      rest = lines.pop() ?? '';
      yield lines;
      // Yield to the browser, or buffered chunks would be processed in one long task.
      await sleep(0, signal);
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

/** Exchanges a login link in the URL for a token, and returns the rights. @throws {RequestError} */
export async function openSession(): Promise<UserPermissions> {
  const link = /^#link=(.*)/.exec(location.hash)?.[1];
  if (link !== undefined) {
    history.replaceState(null, '', '#/');
    try {
      saveToStorage('token', (await requestJson<{ token: string }>('session', { link })).token);
    } catch (error) {
      // Another tab of this browser may have used the link.
      if (loadFromStorage('token') === null) throw error;
    }
  }
  return requestJson('session');
}
