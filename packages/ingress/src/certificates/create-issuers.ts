import { randomBytes } from 'node:crypto';
import { httpRequestOnce } from '@muster/client/exchange';
import type { Clock } from '@muster/core/runtime/clock';
import { createRouteCa, issueDomainCertificate } from '@muster/trust/host-certificates';
import { createKey, publicKeyOf } from '@muster/trust/keys';
import { accountThumbprint } from './account-key.ts';
import { orderCertificate } from './acme-order.ts';
import { checkCertificateChain } from './check-chain.ts';
import type { CertificateIssuers } from './issuers.ts';

export function createCertificateIssuers(clock: Clock): CertificateIssuers {
  return {
    createAuthority: () => createRouteCa(clock.now()),
    issueInternal: async (authority, host, options) => {
      const key = createKey();
      const subject = { publicKey: publicKeyOf(key), host };
      const chain = await issueDomainCertificate(authority, subject, clock.now(), options);
      return checkCertificateChain(chain, { key, host });
    },
    createAccountKey: createKey,
    accountThumbprint,
    order: (request, signal) => orderCertificate({ ...request, clock, signal }),
    answersChallenge,
  };
}

/** Requests a random ACME challenge from the host, and checks the response as a CA would. */
export async function answersChallenge(
  host: string,
  thumbprint: string,
  signal: AbortSignal,
): Promise<boolean> {
  const token = randomBytes(16).toString('hex');
  try {
    const url = new URL(`http://${host}/.well-known/acme-challenge/${token}`);
    const options = { limitMs: 5_000, signal };
    let response = await httpRequestOnce(url, options);
    const target = new URL(response.headers.location ?? url, url);
    // A CDN may redirect the challenge to HTTPS. A CA follows, and accepts any certificate there.
    if (target.protocol === 'https:' && target.hostname === url.hostname)
      response = await httpRequestOnce(target, { ...options, rejectUnauthorized: false });
    return response.status === 200 && response.body.trimEnd() === `${token}.${thumbprint}`;
  } catch {
    return false;
  }
}
