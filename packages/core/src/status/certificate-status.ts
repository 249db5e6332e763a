import { certificateLifetimeMs } from '../model/route.ts';
import { isWildcardHost } from '../model/route.ts';
import type { AcmeOrderRetryState, RouteCertificate, RouteHost } from '../model/route.ts';
import type { CertificateCredential } from '../routes/proxy-credentials.ts';

/** `expiring` means that under a sixth of the lifetime is left. The leader renews at a third. */
export const certificateStates = ['valid', 'expiring', 'expired', 'missing'] as const;

/**
 * The status of a host's TLS certificate. The nullable fields are null if it is missing. A temporary
 * certificate counts as missing, but has `credential` and `source`.
 */
export interface CertificateStatus {
  readonly state: (typeof certificateStates)[number];
  readonly credential: string | null;
  /** As in `RouteCertificate`. */
  readonly source: string | null;
  readonly notAfter: number | null;
  /** The pending order, or null if the leader is not trying to get a certificate. */
  readonly order:
    (Pick<AcmeOrderRetryState, 'attempts' | 'nextAt'> & { readonly problem: string | null }) | null;
  /** A short text for display, like `acme, 89 days left`. */
  readonly summary: string;
  /** Explains why the certificate is missing or not being renewed. Null if there is no problem. */
  readonly note: string | null;
}

const noWildcardOrders = 'muster orders none for a wildcard, so set your own as route-tls.NAME.';

interface Circumstances {
  /** The current time, in ms since the epoch. */
  readonly now: number;
  /** The explanation to show if the leader has not ordered a certificate. */
  readonly whyNoOrder: string;
}

export function certificateStatus(
  { host, order }: RouteHost,
  found: CertificateCredential | null,
  { now, whyNoOrder }: Circumstances,
): CertificateStatus {
  const why = order === undefined ? whyNoOrder : orderNote(order, now);
  const facts = {
    credential: found?.name ?? null,
    source: found?.certificate.source ?? null,
    notAfter: found?.certificate.notAfter ?? null,
    order:
      order === undefined
        ? null
        : { attempts: order.attempts, nextAt: order.nextAt, problem: order.problem ?? null },
  };
  if (found === null) {
    const note = `${host} has no certificate. ${why}`;
    return { state: 'missing', ...facts, summary: 'missing', note };
  }
  const { source, notAfter, isTemporary } = found.certificate;
  if (isTemporary) {
    const note = `${host} has only a temporary certificate of the internal CA. ${isWildcardHost(host) ? noWildcardOrders : why}`;
    return { state: 'missing', ...facts, notAfter: null, summary: 'temporary, not trusted', note };
  }
  const state = stateOf(found.certificate, now);
  const span = roughSpan(Math.abs(notAfter - now));
  const kind = source === 'own' || source === 'internal' ? source : 'acme';
  const summary = `${kind}, ${state === 'expired' ? `expired ${span} ago` : `${span} left`}`;
  if (state === 'valid' && (kind === 'own' || order?.problem === undefined))
    return { state, ...facts, summary, note: null };
  const end = state === 'expired' ? `expired ${span} ago` : `expires in ${span}`;
  const renewal = kind === 'own' && order === undefined ? `It is your own, ${found.name}.` : why;
  return { state, ...facts, summary, note: `The certificate of ${host} ${end}. ${renewal}` };
}

function stateOf(certificate: RouteCertificate, now: number): CertificateStatus['state'] {
  const leftMs = certificate.notAfter - now;
  if (leftMs <= 0) return 'expired';
  return leftMs < certificateLifetimeMs(certificate) / 6 ? 'expiring' : 'valid';
}

function orderNote({ problem, nextAt }: AcmeOrderRetryState, now: number): string {
  const next = nextAt > now ? `in ${roughSpan(nextAt - now)}` : 'due';
  if (problem === undefined) return `The CA was asked. If that fails, the next attempt is ${next}.`;
  return `The next attempt is ${next}. The last one has failed: ${problem}`;
}

function roughSpan(ms: number): string {
  const seconds = Math.floor(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.floor(seconds / 3600)} hours`;
  return `${Math.floor(seconds / 86_400)} days`;
}
