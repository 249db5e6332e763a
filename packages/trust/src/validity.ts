import { nodeCrypto } from './keys.ts';

export const certificateLifeMs = 365 * 24 * 3600_000;

/** Returns the beginning of a certificate, in ms since the epoch. */
export function beginningOf(cert: string): number {
  return Date.parse(new (nodeCrypto().X509Certificate)(cert).validFrom);
}

/** Returns the end of a certificate, in ms since the epoch. */
export function expiryOf(cert: string): number {
  return Date.parse(new (nodeCrypto().X509Certificate)(cert).validTo);
}

/** Whether a certificate is not valid yet, or is in the second half of its last year. */
export function isRenewalDue(cert: string, now: number): boolean {
  const [from, until] = [beginningOf(cert), expiryOf(cert)];
  return now < from || now >= until - Math.min(until - from, certificateLifeMs) / 2;
}

/**
 * Whether a renewed certificate is of more use than the former one. One from a server with a wrong
 * clock may begin in the future, or end no later.
 */
export function isImprovement(renewed: string, former: string, now: number): boolean {
  if (now < beginningOf(renewed)) return false;
  return now < beginningOf(former) || expiryOf(renewed) > expiryOf(former);
}
