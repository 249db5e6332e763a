import type { Authority } from '@muster/core';
import type { RouteCertificate } from '@muster/core/routes';

export interface Issued extends Omit<RouteCertificate, 'source'> {
  /** The private key, followed by the chain. */
  readonly pem: string;
}

export interface OrderRequest {
  readonly directory: string;
  readonly accountKey: string;
  readonly host: string;
}

/** All that `CertificateKeeper` needs of cryptography and the network. The simulation replaces it. */
export interface Issuers {
  createAuthority(): Promise<Authority>;
  issueInternal(authority: Authority, host: string): Promise<Issued>;
  createAccountKey(): string;
  thumbprintOf(accountKey: string): string;
  /** Asks an ACME CA, and ends within a few minutes. The message of its error is shown to users. */
  order(request: OrderRequest, signal: AbortSignal): Promise<Issued>;
  /** Whether the host answers a challenge as a CA expects. Ends within seconds, and never rejects. */
  answersChallenge(host: string, thumbprint: string, signal: AbortSignal): Promise<boolean>;
}

interface OrderErrorFacts {
  /** The type of an ACME problem without its prefix, such as `badNonce`. */
  readonly type?: string | undefined;
  /** The CA has asked for a pause. 0: it has not said for how long. */
  readonly retryAfterMs?: number | undefined;
  /** The CA has not answered, or had a fault of its own. It may have carried out the request. */
  readonly isTransient?: boolean;
  readonly isNotFound?: boolean;
}

export class OrderError extends Error {
  readonly facts: OrderErrorFacts;

  constructor(message: string, facts: OrderErrorFacts = {}) {
    super(message);
    this.facts = facts;
  }
}
