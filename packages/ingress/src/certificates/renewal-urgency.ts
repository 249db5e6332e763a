import type { Credential } from '@muster/core/model/credential';
import { certificateLifetimeMs, isWildcardHost } from '@muster/core/model/route';
import type { RouteCertificate, RouteHost } from '@muster/core/model/route';

/**
 * Says why a host needs a certificate.
 * - `missing`: it has none from the right source.
 * - `optional`: half of the lifetime is over, so it is renewed together with others.
 * - `due`: a third of the lifetime is left.
 * - `urgent`: a quarter is left.
 */
export type RenewalUrgency = 'missing' | 'optional' | 'due' | 'urgent';

const minRenewalPauseMs = 60_000;
const maxOwnMarginMs = 14 * 24 * 3600_000;

interface HostCertificates {
  /** The certificate that the proxies serve. It may be one that the operator has supplied. */
  readonly served: RouteCertificate | undefined;
  /** The credential `route-acme.HOST`, which has the certificate that muster obtained. */
  readonly issued: Credential | undefined;
}

/** @param now - in ms since the epoch */
export function renewalUrgencyOf(
  { served, issued }: HostCertificates,
  source: string,
  now: number,
): RenewalUrgency | null {
  if (served?.source === 'own' && !isAboutToExpire(served, now)) return null;
  if (issued?.certificate?.source !== source || issued.certificate.isTemporary) return 'missing';
  const { notBefore, notAfter } = issued.certificate;
  // A certificate of the internal CA that is not valid yet was signed with a clock that was ahead.
  if (source === 'internal' && now < notBefore) return 'missing';
  const lifeMs = certificateLifetimeMs(issued.certificate);
  if (isRecent(issued.origin.at, lifeMs, now)) return null;
  const leftMs = notAfter - now;
  if (leftMs <= lifeMs / 4) return 'urgent';
  if (leftMs <= lifeMs / 3) return 'due';
  return leftMs <= lifeMs / 2 ? 'optional' : null;
}

/** Whether a host has no certificate at all, or a temporary one that has to be renewed. */
export function needsTemporaryCertificate(
  { served, issued }: HostCertificates,
  now: number,
): boolean {
  if (served === undefined) return issued === undefined;
  if (served.isTemporary !== true) return false;
  const { notBefore, notAfter } = served;
  const lifeMs = certificateLifetimeMs(served);
  if (isRecent(issued?.origin.at, lifeMs, now)) return false;
  return now < notBefore || notAfter - now <= lifeMs / 3;
}

/**
 * Whether the served certificate stays while the clock is not trusted. The clock may be right all the
 * same, so one that is invalid or nearly so does not wait, and neither does a change of its source.
 */
export function awaitsTrustedClock(
  served: RouteCertificate | undefined,
  source: string | null,
  now: number,
): boolean {
  if (served === undefined) return false;
  // A proxy with the same wrong clock would serve the replacement at once, which few visitors trust.
  if (served.source === 'own') return source === 'internal' && served.notAfter <= now;
  if (served.source !== source || served.isTemporary === true) return false;
  return now >= served.notBefore && served.notAfter - now > certificateLifetimeMs(served) / 10;
}

/** Whether an operator's certificate is so close to expiry that muster prepares a replacement. */
function isAboutToExpire({ notBefore, notAfter }: RouteCertificate, now: number): boolean {
  return notAfter - now <= Math.min((notAfter - notBefore) / 6, maxOwnMarginMs);
}

/**
 * Whether the certificate was stored too recently to be renewed. If the clock is ahead, each new
 * one seems old, so none is renewed within a quarter of its lifetime. Even with a lifetime of six
 * days, that means fewer than five a week. A `storedAt` far in the future comes from such a clock,
 * and must not delay the renewal once the clock is right.
 */
function isRecent(storedAt: number | undefined, lifeMs: number, now: number): boolean {
  const pauseMs = Math.max(lifeMs / 4, minRenewalPauseMs);
  return storedAt !== undefined && now < storedAt + pauseMs && now > storedAt - pauseMs / 10;
}

/**
 * Returns the source of a host's certificate: `internal`, or the URL of an ACME directory. Returns
 * null if none of its paths uses HTTPS, and for a wildcard that an ACME CA would have to issue,
 * because that needs a DNS challenge.
 * @param certificates - `Certificates=` of the proxy's unit
 */
export function certificateSourceOf(
  { host, paths }: Pick<RouteHost, 'host' | 'paths'>,
  certificates: string,
): string | null {
  if (paths.every(({ isPlain }) => isPlain)) return null;
  if (/(?:^|\.)(?:internal|test|localhost)$/.test(host)) return 'internal';
  return isWildcardHost(host) && certificates !== 'internal' ? null : certificates;
}
