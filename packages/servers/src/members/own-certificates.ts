import { mkdir, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { tlsPaths } from '@muster/host/config/membership';
import { readFileIfPresent, writeFileAtomically } from '@muster/host/state-files/atomic-file';
import type { IssuedCertificates } from '@muster/protocol/bodies';
import { createKey } from '@muster/trust/keys';
import { certificateExpiryOf } from '@muster/trust/validity';

/** Returns the private key of this machine, and creates it if there is none. */
export async function ensureMachineKey(
  state: string,
  path = tlsPaths(state, 'api').key,
): Promise<string> {
  const stored = await readFileIfPresent(path);
  if (stored !== null) return stored;
  const key = createKey();
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await writeFileAtomically(path, key, 0o600);
  return key;
}

/** Writes this machine's certificates. etcd needs no restart: it reads them for each connection. */
export async function saveCertificates(
  state: string,
  credentials: Pick<IssuedCertificates, 'ca' | 'cert' | 'etcd'>,
): Promise<void> {
  for (const use of ['etcd', 'api'] as const) {
    const texts = use === 'api' ? credentials : credentials.etcd;
    if (texts === undefined) continue;
    const { ca, cert } = tlsPaths(state, use);
    await writeFileAtomically(cert, texts.cert, 0o600);
    // The API's CA comes last, because it tells `join` whether a change of keys is complete.
    await writeFileAtomically(ca, texts.ca, 0o600);
  }
}

/** Returns an error message if the certificate of this machine has expired, or else null. */
export async function checkCertificateExpiry(state: string, now: number): Promise<string | null> {
  const end = certificateExpiryOf(await readFile(tlsPaths(state, 'api').cert, 'utf8'));
  if (now < end) return null;
  const day = new Date(end).toISOString().slice(0, 10);
  return `the certificate of this machine expired on ${day}; run musterctl join again, with a new token, or "musterctl recover" on one server if those of all servers have expired`;
}
