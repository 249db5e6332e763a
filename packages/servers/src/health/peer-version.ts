import type { TlsMaterial } from '@muster/api';
import { exchange } from '@muster/client';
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
    const signal = new AbortController().signal;
    const { body } = await exchange(new URL(`${url}/version`), { ...tls, limitMs, signal });
    const parsed = parseRecord(body, (fields) => fields.text('etcdserver'));
    return parsed.type === 'parsed' ? parsed.record : null;
  } catch {
    return null;
  }
}
