import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ProjectByteBudget } from '@muster/control/common/context';
import { UnitsRefusedError } from '@muster/control/common/errors';
import { HistoryCompactedError } from '@muster/core/interfaces/history';
import { MusterError } from '@muster/core/runtime/errors';
import type { ErrorBody } from '@muster/protocol/bodies';
import { pickDefined } from '@muster/protocol/schemas/transition';
import type { Caller } from './caller.ts';
import { headersOfError, httpStatusOfError } from './errors.ts';
import type { BodyMemoryLimit } from './request-body.ts';

/** An HTTP request with its response, as route handlers get it. */
export interface HttpExchange {
  readonly req: IncomingMessage;
  readonly res: ServerResponse;
  readonly caller: Caller;
  /** The path segments that matched `{…}` in the route, percent-decoded. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: URLSearchParams;
  /** Limits the memory for request bodies. All requests of the server share it. */
  readonly bodies: BodyMemoryLimit;
  /** The project's hourly write budget. It is set only for a deployer's request. */
  readonly budget?: ProjectByteBudget;
  /** Aborts when the client disconnects before the response is complete, or the server closes. */
  readonly signal: AbortSignal;
}

declare const bodyType: unique symbol;

/** Serialised JSON. The type of its value exists only for the compiler. */
export type JsonText<Body> = Buffer & { readonly [bodyType]?: Body };

/**
 * The result of a handler that has sent its response itself, for example with another status. It
 * carries the type of the body, so that the compiler can still compare that with the schema.
 */
export interface Sent<Body> {
  readonly isSent: true;
  readonly [bodyType]?: Body;
}

export const alreadySent: Sent<never> = { isSent: true };

export function sendJson<const Body>(res: ServerResponse, status: number, body: Body): Sent<Body> {
  return sendJsonText(res, status, toJsonBuffer(body));
}

/** Like `sendJson`, for a body that is already serialised. */
export function sendJsonText<Body>(
  res: ServerResponse,
  status: number,
  text: JsonText<Body>,
): Sent<Body> {
  res.writeHead(status, { 'Content-Type': 'application/json', 'Content-Length': text.length });
  res.end(text);
  return alreadySent;
}

/**
 * Streams a response body, no faster than the client reads it. The headers are sent with the first
 * chunk, so that a failure before it still becomes a proper error response. If `follow` is set, an
 * empty chunk sends the headers alone, because the first data may take long.
 * @param head - `follow`: the body may never end, so it ends when the client closes its side
 */
export async function sendStream(
  { req, res, signal }: HttpExchange,
  pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  head: { readonly status: number; readonly contentType: string; readonly follow: boolean },
): Promise<void> {
  const start = (): void => {
    if (!res.headersSent)
      writeStreamHeaders(req, res, head.status, { 'Content-Type': head.contentType });
  };
  if (head.follow) endStreamOnClientClose(req, res);
  for await (const piece of pieces) {
    if (req.method === 'HEAD') break;
    if (piece.length === 0 && !head.follow) continue;
    start();
    if (piece.length === 0) res.flushHeaders();
    else if (!res.write(piece)) await once(res, 'drain', { signal });
  }
  // An abort can end `pieces` early. Cutting the connection shows the client that data is missing.
  if (signal.aborted) return void res.destroy();
  start();
  res.end();
}

/** Writes the headers of a response whose length is not known in advance. */
export function writeStreamHeaders(
  { method }: IncomingMessage,
  res: ServerResponse,
  status: number,
  headers: Readonly<Record<string, string>>,
): void {
  // Node omits Transfer-Encoding for HEAD, so clients would wait for a close, or close.
  const isUnframed = method === 'HEAD' && res.useChunkedEncodingByDefault;
  const framing = isUnframed ? { 'Transfer-Encoding': 'chunked' } : {};
  res.writeHead(status, { ...headers, ...framing });
}

/**
 * Ends a stream when the client closes its side of the connection. Node does not do this by itself,
 * because the server allows half-open connections.
 */
export function endStreamOnClientClose({ socket }: IncomingMessage, res: ServerResponse): void {
  const end = (): void => void res.destroy();
  if (socket.readableEnded) return end();
  socket.once('end', end);
  res.once('close', () => socket.off('end', end));
}

/** Sends an error response. If a part of another response is already sent, cuts the connection. */
export function sendError(
  res: ServerResponse,
  error: unknown,
  bodyOf: (error: unknown) => unknown = errorBody,
): void {
  if (res.headersSent) return void res.destroy();
  for (const [name, value] of Object.entries(headersOfError(error))) res.setHeader(name, value);
  sendJson(res, httpStatusOfError(error).status, bodyOf(error));
}

const refusalFields = ['name', 'code', 'message', 'reason', 'line', 'rule'] as const;

function errorBody(error: unknown): ErrorBody {
  const isExpected = error instanceof MusterError;
  const message = isExpected ? error.message : 'something went wrong inside musterd; see its log';
  const more = {
    ...(error instanceof UnitsRefusedError
      ? { units: error.units.map((each) => pickDefined(each, refusalFields)) }
      : {}),
    ...(error instanceof HistoryCompactedError ? { oldest: error.oldest } : {}),
  };
  return { error: { code: httpStatusOfError(error).code, message, ...more } };
}

export function toJsonBuffer<Body>(body: Body): JsonText<Body> {
  return Buffer.from(`${JSON.stringify(body)}\n`);
}

export function jsonLines(lines: readonly object[]): Uint8Array {
  return Buffer.from(lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
}
