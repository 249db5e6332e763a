import { createReadStream } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { renewCertificate } from '@muster/client/join-cluster';
import type { AccessRegistry } from '@muster/core/interfaces/access';
import type { CaKeyPair } from '@muster/core/model/access';
import { ConflictError, tryOrNull } from '@muster/core/runtime/errors';
import { tlsPaths } from '@muster/host/config/membership';
import type { Membership } from '@muster/host/config/membership';
import { readApiTls } from '@muster/host/config/tls-files';
import { writeFileAtomically } from '@muster/host/state-files/atomic-file';
import { backdateCertificate } from '@muster/trust/certificates';
import { caFingerprintOf } from '@muster/trust/keys';
import {
  certificateExpiryOf,
  certificateStartOf,
  isBetterCertificate,
  isRenewalDue,
} from '@muster/trust/validity';
import { LocalEtcd } from './local-etcd.ts';
import { saveCertificates } from './own-certificates.ts';

interface Renewal {
  readonly state: string;
  readonly membership: Pick<Membership, 'role' | 'etcd'>;
  /** The URLs of the servers' APIs. */
  readonly servers: readonly string[];
  readonly access: Pick<AccessRegistry, 'authorities'>;
  /** In ms since the epoch. */
  readonly now: number;
  readonly isClockTrusted: boolean;
}

/** A certificate with less time left is renewed even if the clock is not trusted. */
const urgentMs = 30 * 24 * 3600_000;

type Use = 'etcd' | 'api';

/**
 * Renews this machine's certificates if they expire within half a year or are not valid yet.
 * @returns whether there are new certificates
 */
export async function renewCertificatesIfDue(renewal: Renewal): Promise<boolean> {
  const { state, membership, now } = renewal;
  const due: Use[] = [];
  let isEarly = false;
  for (const use of ['etcd', 'api'] as const) {
    const cert = await readFile(tlsPaths(state, use).cert, 'utf8');
    const mayWait = now >= certificateStartOf(cert) && certificateExpiryOf(cert) - now > urgentMs;
    if (isRenewalDue(cert, now) && (renewal.isClockTrusted || !mayWait)) due.push(use);
    isEarly ||= now < certificateStartOf(cert);
  }
  if (due.length === 0) return false;
  if (isEarly && membership.role === 'server' && (await signAgain(renewal, due))) return true;
  await askServers(renewal, due);
  return true;
}

/** Asks one server after the other for new certificates, because a server's clock may be wrong. */
async function askServers({ state, servers, now }: Renewal, due: readonly Use[]): Promise<void> {
  const tls = await readApiTls(tlsPaths(state, 'api'));
  const former = { api: tls.cert, etcd: await readFile(tlsPaths(state, 'etcd').cert, 'utf8') };
  let failure: unknown = null;
  for (const url of servers) {
    try {
      const credentials = await renewCertificate({ servers: [url], tls });
      const renewed = { api: credentials.cert, etcd: credentials.etcd?.cert ?? former.etcd };
      if (due.some((use) => isBetterCertificate(renewed[use], former[use], now))) {
        return await saveCertificates(state, credentials);
      }
      failure = new ConflictError(
        `the certificate from ${url} is not valid yet, or ends no later than the present one; set the clocks right`,
      );
    } catch (error) {
      failure ??= error;
    }
  }
  throw failure;
}

/**
 * Re-signs a server's certificates locally so that they are valid from now on. It asks no other
 * machine, because all servers may be locked out. The expiry stays, in case the clock is wrong.
 * @returns false if the CA's key is not available here, or if the CA is not valid yet either
 */
async function signAgain(renewal: Renewal, uses: readonly Use[]): Promise<boolean> {
  const { state, now } = renewal;
  for (const use of uses) {
    const paths = tlsPaths(state, use);
    const ca = await readFile(paths.ca, 'utf8');
    const authority = now < certificateStartOf(ca) ? null : await authorityOf(renewal, use, ca);
    if (authority === null) return false;
    const cert = await backdateCertificate(authority, await readFile(paths.cert, 'utf8'), now);
    await writeFileAtomically(paths.cert, cert, 0o600);
  }
  return true;
}

async function authorityOf(renewal: Renewal, use: Use, ca: string): Promise<CaKeyPair | null> {
  const { state, membership, access } = renewal;
  // An external etcd does not use muster's certificates, so the CA can still be read from it.
  if (membership.etcd !== null) return (await access.authorities())?.[use] ?? null;
  const etcd = new LocalEtcd(state);
  return etcd.hasData() ? findAuthority(etcd.database, ca) : null;
}

/** Matches a PEM private key inside a JSON string. The keys of the CAs have 250 characters. */
const keyInJson = /-----BEGIN PRIVATE KEY-----[\w+/=\\]{1,400}-----END PRIVATE KEY-----/g;
const overlap = 500;

/**
 * Searches etcd's database file for the private key of the CA with this certificate, for a server
 * that etcd rejects. It relies only on etcd storing values verbatim, so etcd may be running.
 * @returns null if the file does not contain the key
 */
export async function findAuthority(database: string, cert: string): Promise<CaKeyPair | null> {
  const fingerprint = caFingerprintOf(cert);
  let text = '';
  for await (const chunk of createReadStream(database, 'latin1')) {
    text = text.slice(-overlap) + String(chunk);
    for (const [found] of text.matchAll(keyInJson)) {
      const key = found.replaceAll('\\n', '\n');
      // A stored unit file may contain text that only looks like a key.
      if (tryOrNull(() => caFingerprintOf(key)) === fingerprint) return { cert, key };
    }
  }
  return null;
}
