import type { ClientTls } from './endpoint.ts';

const timeoutMs = 10_000;

/**
 * Asks a musterd for its time, in ms since the epoch and rounded down to a second. Its certificate
 * is not verified, because a wrong clock would make that fail, so use the result only in messages.
 * @param url - `http://…` or `https://…`
 * @returns null if there is no response
 */
export function fetchServerTime(
  url: string,
  { tls, signal }: { readonly tls?: ClientTls; readonly signal?: AbortSignal } = {},
): Promise<number | null> {
  const { get } = process.getBuiltinModule(url.startsWith('https:') ? 'node:https' : 'node:http');
  const options = { ...tls, rejectUnauthorized: false, agent: false, ...(signal && { signal }) };
  return new Promise((resolve) => {
    const request = get(`${url}/v1/version`, options, (response) => {
      const time = Date.parse(response.headers.date ?? '');
      resolve(Number.isNaN(time) ? null : time);
      response.on('error', () => undefined).resume();
    });
    const timer = setTimeout(() => request.destroy(new Error('no answer')), timeoutMs);
    request.on('error', () => resolve(null)).on('close', () => clearTimeout(timer));
  });
}
