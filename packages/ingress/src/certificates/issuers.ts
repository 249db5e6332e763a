import type { CaKeyPair } from '@muster/core/model/access';
import type { RouteCertificate } from '@muster/core/model/route';

export interface IssuedCertificate extends Omit<RouteCertificate, 'source' | 'isTemporary'> {
  /** The private key, followed by the chain. */
  readonly pem: string;
}

export interface AcmeOrderRequest {
  readonly directory: string;
  readonly accountKey: string;
  readonly host: string;
  /** The root certificate for HTTPS requests to the CA. It replaces Node's default roots. */
  readonly ca?: string | undefined;
  /** The value of `acmeAccountCredential`. */
  readonly externalAccount?: string | undefined;
  /** The result of `answersChallenge`, which runs beside the order. */
  readonly reachesProxies?: Promise<boolean>;
}

/** The cryptography and network calls that obtain certificates. The simulation replaces them. */
export interface CertificateIssuers {
  createAuthority(): Promise<CaKeyPair>;
  issueInternal(
    authority: CaKeyPair,
    host: string,
    options: { readonly isLongBackdated: boolean },
  ): Promise<IssuedCertificate>;
  createAccountKey(): string;
  accountThumbprint(accountKey: string): string;
  /** Orders from an ACME CA, which can take minutes. Its errors are shown to users. */
  order(request: AcmeOrderRequest, signal: AbortSignal): Promise<IssuedCertificate>;
  /** Whether the host responds to a challenge as a CA expects. Takes seconds, and never rejects. */
  answersChallenge(host: string, thumbprint: string, signal: AbortSignal): Promise<boolean>;
}

interface AcmeErrorFacts {
  /** The type of an ACME problem without its prefix, such as `badNonce`. */
  readonly type?: string | undefined;
  /** The delay that an error response demands before a retry. 0 means a rate limit without a stated delay. */
  readonly retryAfterMs?: number | undefined;
  /** The CA has not responded, or had a server error. It may have carried out the request. */
  readonly isTransient?: boolean;
  readonly isNotFound?: boolean;
  readonly isConflict?: boolean;
}

export class AcmeError extends Error {
  readonly facts: AcmeErrorFacts;

  constructor(message: string, facts: AcmeErrorFacts = {}) {
    super(message);
    this.facts = facts;
  }
}
