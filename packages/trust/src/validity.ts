import { nodeCrypto } from './keys.ts';

export const certificateLifeMs = 365 * 24 * 3600_000;

/** Returns when a certificate becomes valid, in ms since the epoch. */
export function certificateStartOf(cert: string): number {
  return Date.parse(new (nodeCrypto().X509Certificate)(cert).validFrom);
}

/** Returns when a certificate expires, in ms since the epoch. */
export function certificateExpiryOf(cert: string): number {
  return Date.parse(new (nodeCrypto().X509Certificate)(cert).validTo);
}

/** Whether a certificate is not valid yet, or is in the second half of its last year. */
export function isRenewalDue(cert: string, now: number): boolean {
  const [from, until] = [certificateStartOf(cert), certificateExpiryOf(cert)];
  return now < from || now >= until - Math.min(until - from, certificateLifeMs) / 2;
}

/**
 * Whether a renewed certificate is better than the former one. A server with a wrong clock may
 * issue one that is not valid yet, or expires no later.
 */
export function isBetterCertificate(renewed: string, former: string, now: number): boolean {
  if (now < certificateStartOf(renewed)) return false;
  return (
    now < certificateStartOf(former) || certificateExpiryOf(renewed) > certificateExpiryOf(former)
  );
}
