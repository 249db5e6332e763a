import { sign, verify, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { RestoreNotice, SignedRestoreNotice } from '@muster/core/recovery/notice';
import { parseRecord } from '@muster/core/text/json-fields';

/** Is prepended before signing, so that a notice can never be mistaken for a DER certificate. */
const prefix = 'muster notice 1\n';

/** @param key - the private key of the API's CA, as PEM */
export function signRestoreNotice(notice: RestoreNotice, key: string): SignedRestoreNotice {
  const text = JSON.stringify(notice);
  return { text, signature: sign('sha256', Buffer.from(prefix + text), key).toString('base64') };
}

/**
 * Returns null unless this CA has signed the notice.
 * @param ca - the certificate of the API's CA, as PEM
 */
export function verifyRestoreNotice(
  { text, signature }: SignedRestoreNotice,
  ca: string,
): RestoreNotice | null {
  const { publicKey } = new X509Certificate(ca);
  const signed = Buffer.from(prefix + text);
  if (!verify('sha256', signed, publicKey, Buffer.from(signature, 'base64'))) return null;
  const parsed = parseRecord(text, (f) => {
    const restore = f.isNull('restore') ? null : f.object('restore');
    return {
      cluster: f.text('cluster'),
      restore: restore && {
        id: restore.text('id'),
        firstRevision: restore.count('firstRevision'),
        server: restore.text('server'),
        isForced: restore.flag('isForced'),
        ...restore.marks('hasNewKeys'),
      },
      isHeld: f.flag('isHeld'),
      servers: f.listOfTexts('servers'),
      revision: f.count('revision'),
      at: f.amount('at'),
    };
  });
  if (parsed.type === 'malformed') return null;
  const { servers } = parsed.record;
  return servers.length > 0 && servers.every((each) => isIP(each) !== 0) ? parsed.record : null;
}
