import { CertificateKeeper, createIssuers } from '@muster/ingress';
import type { DaemonParts } from './daemon-parts.ts';

/** Returns the leader's work for the certificates of routes. */
export function createCertificates(
  { clock, log }: Pick<DaemonParts, 'clock' | 'log'>,
  stopSignal: AbortSignal,
): CertificateKeeper['run'] {
  const keeper = new CertificateKeeper({
    issuers: createIssuers(clock),
    clock,
    log: log.child({ component: 'certificates' }),
    stopSignal,
  });
  return (access, signal) => keeper.run(access, signal);
}
