import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import type { TlsMaterial } from '@muster/api';
import { parseRecord } from '@muster/core';

/**
 * Asks an etcd for its version at the port for its peers, which it serves from its start.
 * @param tls - a server's certificate for etcd
 * @returns null if it does not answer
 */
export async function peerVersion(
  url: string,
  tls: TlsMaterial,
  limitMs: number,
): Promise<string | null> {
  try {
    const request = get(`${url}/version`, {
      ...tls,
      agent: false,
      signal: AbortSignal.timeout(limitMs),
    });
    // An error after the response has begun also ends its stream, which reports it.
    request.on('error', () => undefined);
    const [response]: IncomingMessage[] = await once(request, 'response');
    if (response === undefined) return null;
    const parsed = parseRecord(await text(response), (fields) => fields.text('etcdserver'));
    return parsed.type === 'parsed' ? parsed.record : null;
  } catch {
    return null;
  }
}
