import type { ErrorBody } from '@muster/protocol';
import { UnreachableError } from './endpoint.ts';
import type { TransportOptions } from './transport.ts';

/** A proxy in front of musterd may answer with errors in another format. */
export function readError(status: number, text: string): ErrorBody {
  const message = `musterd answered with status ${status} and no explanation`;
  const unexplained = { error: { code: 'unknown', message } };
  if (!text.startsWith('{"error":{')) return unexplained;
  try {
    const body: ErrorBody = JSON.parse(text);
    return body;
  } catch {
    return unexplained;
  }
}

/** @throws {UnreachableError} when the text is not JSON: another program may have answered */
export function readJson<T>({ endpoint }: TransportOptions, text: string): T {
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
export function readSilentSince(value: unknown): number | null {
  if (typeof value !== 'object' || value === null || !('silentSince' in value)) return null;
  return typeof value.silentSince === 'number' ? value.silentSince : null;
}
