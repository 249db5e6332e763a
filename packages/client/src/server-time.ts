import type { ClientTls } from './endpoint.ts';
import { httpRequestOnce } from './exchange.ts';

const timeoutMs = 10_000;

/**
 * Asks a musterd for its time, in ms since the epoch and rounded down to a second. Its certificate
 * is not verified, because a wrong clock would make that fail. So the result may cast doubt on the
 * local clock, but must never replace it.
 * @param url - `http://…` or `https://…`
 * @returns null if there is no response
 */
export async function fetchServerTime(
  url: string,
  { tls, signal }: { readonly tls?: ClientTls; readonly signal?: AbortSignal } = {},
): Promise<number | null> {
  const options = { ...tls, rejectUnauthorized: false, limitMs: timeoutMs, signal };
  const response = await httpRequestOnce(new URL(`${url}/v1/version`), options).catch(() => null);
  const time = Date.parse(response?.headers.date ?? '');
  return Number.isNaN(time) ? null : time;
}
