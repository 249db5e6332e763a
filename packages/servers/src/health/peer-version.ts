import { httpRequestOnce } from '@muster/client/exchange';
import type { TlsMaterial } from '@muster/control/common/peers';
import { parseRecord } from '@muster/core/text/json-fields';

/**
 * Fetches an etcd's version from its peer port, which responds even before etcd has a quorum.
 * @param tls - a server's certificate for etcd
 * @returns null if etcd does not respond
 */
export async function fetchEtcdVersion(
  url: string,
  tls: TlsMaterial,
  limitMs: number,
): Promise<string | null> {
  try {
    const { body } = await httpRequestOnce(new URL(`${url}/version`), { ...tls, limitMs });
    const parsed = parseRecord(body, (fields) => fields.text('etcdserver'));
    return parsed.type === 'parsed' ? parsed.record : null;
  } catch {
    return null;
  }
}
