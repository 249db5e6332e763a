import type {
  Credentials,
  HolderBody,
  JoinRequest,
  NewTokenBody,
  TokenBody,
  TokenRequest,
} from '@muster/protocol';
import type { MaintenanceTransport } from './maintenance-client.ts';

/** The part of `ApiClient` about tokens and certificates. */
export interface AccessClient {
  /** Sends a secret. Use `joinCluster`, which first makes sure who gets it. */
  join(request: JoinRequest): Promise<Credentials>;
  renewCertificate(): Promise<Credentials>;
  createToken(request: TokenRequest): Promise<NewTokenBody>;
  tokens(): Promise<{ readonly tokens: readonly TokenBody[] }>;
  revokeToken(id: string): Promise<TokenBody>;
  certificates(): Promise<{ readonly certificates: readonly HolderBody[] }>;
  /** Revokes all certificates and tokens with this name or machine-id. */
  revokeCertificates(name: string): Promise<HolderBody>;
}

export function accessClient({ json }: Pick<MaintenanceTransport, 'json'>): AccessClient {
  return {
    join: (request) => json('POST', '/v1/join', request),
    renewCertificate: () => json('POST', '/v1/renew'),
    createToken: (request) => json('POST', '/v1/tokens', request),
    tokens: () => json('GET', '/v1/tokens'),
    revokeToken: (id) => json('DELETE', `/v1/tokens/${encodeURIComponent(id)}`),
    certificates: () => json('GET', '/v1/certificates'),
    revokeCertificates: (name) => json('DELETE', `/v1/certificates/${encodeURIComponent(name)}`),
  };
}
