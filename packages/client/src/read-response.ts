import type { IncomingMessage } from 'node:http';
import { collectBytes } from '@muster/core/runtime/collect-bytes';
import { tryOrNull } from '@muster/core/runtime/errors';
import type { ErrorBody } from '@muster/protocol/bodies';
import { ApiError } from './api-error.ts';
import { UnreachableError } from './endpoint.ts';
import { readResponseBody, sendRequest } from './transport.ts';
import type { HttpRequestSpec, TransportOptions } from './transport.ts';

/** Large enough for an error that refuses every unit of the largest allowed request. */
const maxErrorBytes = 32 * 1024 * 1024;

/** Sends a request and yields the body of its response. @throws {ApiError} if that is an error */
export async function* streamResponseBody(
  transport: TransportOptions,
  call: HttpRequestSpec,
  onBegin?: () => void,
): AsyncGenerator<Uint8Array> {
  const response = await sendRequest(transport, call);
  await throwIfError(transport, response);
  onBegin?.();
  yield* readResponseBody(transport, response);
}

/** Sends a request and returns the text of its response. @throws {ApiError} if that is an error */
export async function readResponseText(
  transport: TransportOptions,
  call: HttpRequestSpec,
): Promise<string> {
  const response = await sendRequest(transport, call);
  await throwIfError(transport, response);
  const body = await collectBytes(readResponseBody(transport, response));
  return decoded(call, response, body).toString();
}

/** A body that is not valid gzip stays as it is, and is then refused like any other garbage. */
function decoded(call: HttpRequestSpec, { headers }: IncomingMessage, body: Buffer): Buffer {
  if (call.acceptEncoding === undefined || headers['content-encoding'] !== 'gzip') return body;
  return tryOrNull(() => process.getBuiltinModule('node:zlib').gunzipSync(body)) ?? body;
}

export async function throwIfError(
  transport: TransportOptions,
  response: IncomingMessage,
): Promise<void> {
  const status = response.statusCode ?? 0;
  if (status >= 200 && status < 300) return;
  const body = await collectBytes(readResponseBody(transport, response), maxErrorBytes);
  throw new ApiError(status, parseErrorBody(status, body?.toString() ?? ''));
}

/** Parses an error body. A proxy in front of musterd may send one in another format. */
export function parseErrorBody(status: number, text: string): ErrorBody {
  const message = `musterd answered with status ${status} and no explanation`;
  const unexplained = { error: { code: 'unknown', message } };
  if (!text.startsWith('{"error":{')) return unexplained;
  return tryOrNull((): ErrorBody => JSON.parse(text)) ?? unexplained;
}

/** @throws {UnreachableError} when the text is not JSON: another program may have answered */
export function parseJsonResponse<T>({ endpoint }: TransportOptions, text: string): T {
  try {
    const value: T = JSON.parse(text);
    return value;
  } catch {
    // The parser's error quotes the text, which may be a secret. So it is not kept as the cause.
    const why = 'what answers there is not musterd, or its answer was cut short';
    throw new UnreachableError(`cannot reach musterd at ${endpoint.shown}: ${why}`);
  }
}

/** Responses that show the cluster contain `silentSince` while musterd has no contact with etcd. */
export function readEtcdOutageStart(value: unknown): number | null {
  if (typeof value !== 'object' || value === null || !('silentSince' in value)) return null;
  return typeof value.silentSince === 'number' ? value.silentSince : null;
}
