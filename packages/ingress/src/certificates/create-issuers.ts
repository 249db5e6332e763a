import type { Clock } from '@muster/core';
import { createKey, createRouteAuthority, issueForHost, publicKeyOf } from '@muster/trust';
import { thumbprintOf } from './account-key.ts';
import { orderCertificate } from './acme-order.ts';
import { answersChallenge } from './challenge-probe.ts';
import { checkChain } from './check-chain.ts';
import type { Issuers } from './issuers.ts';

export function createIssuers(clock: Clock): Issuers {
  return {
    createAuthority: () => createRouteAuthority(clock.now()),
    issueInternal: async (authority, host) => {
      const key = createKey();
      const subject = { publicKey: publicKeyOf(key), host };
      return checkChain(await issueForHost(authority, subject, clock.now()), { key, host });
    },
    createAccountKey: createKey,
    thumbprintOf,
    order: (request, signal) => orderCertificate({ ...request, clock, signal }),
    answersChallenge,
  };
}
