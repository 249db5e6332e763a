import { createReadStream } from 'node:fs';
import type { Authority } from '@muster/core';
import { fingerprintOf } from '@muster/trust';

/** A private key as it stands in a JSON text. Those of the authorities have 250 characters. */
const keyInJson = /-----BEGIN PRIVATE KEY-----[\w+/=\\]{1,400}-----END PRIVATE KEY-----/g;
const overlap = 500;

/**
 * Finds the private key of an authority in etcd's database file, for a server that etcd does not let
 * in. It relies only on etcd storing values as they are, so etcd may be running.
 * @param cert - the authority's certificate
 * @returns null if the file does not have the key
 */
export async function findAuthority(database: string, cert: string): Promise<Authority | null> {
  const fingerprint = fingerprintOf(cert);
  let text = '';
  for await (const chunk of createReadStream(database, 'latin1')) {
    text = text.slice(-overlap) + String(chunk);
    for (const [found] of text.matchAll(keyInJson)) {
      const key = found.replaceAll('\\n', '\n');
      if (fingerprintOrNull(key) === fingerprint) return { cert, key };
    }
  }
  return null;
}

/** A unit file may contain anything that looks like a key. */
function fingerprintOrNull(key: string): string | null {
  try {
    return fingerprintOf(key);
  } catch {
    return null;
  }
}
