import type { JoinRequest, CreateTokenRequest } from '@muster/protocol/bodies';
import type { Call } from './calls.ts';

/** The part of `ApiClient` about tokens and certificates. */
export function tokenAndCertClient(call: Call) {
  return {
    /** Sends the token's secret. Prefer `joinCluster`, which verifies the server first. */
    join: (request: JoinRequest) => call('POST /v1/join', { body: request }),
    tokenRole: (secret: string) => call('POST /v1/join/role', { body: { secret } }),
    renewCertificate: () => call('POST /v1/renew'),
    createToken: (request: CreateTokenRequest) => call('POST /v1/tokens', { body: request }),
    tokens: () => call('GET /v1/tokens'),
    revokeToken: (id: string) => call('DELETE /v1/tokens/{token}', { token: id }),
    certificates: () => call('GET /v1/certificates'),
    /** Revokes all certificates and tokens with this name or machine-id. */
    revokeCertificates: (name: string) =>
      call('DELETE /v1/certificates/{holder}', { holder: name }),
  };
}
