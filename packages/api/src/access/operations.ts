import * as access from '@muster/protocol/schemas/access-schemas';
import type { OperationsByPath } from '../v1/openapi.ts';

const errors = ['no-authority', 'conflict', 'store-full'] as const;

export const accessOperations = {
  '/v1/join': {
    POST: {
      summary: 'Exchanges a token for certificates.',
      roles: 'anybody',
      body: access.joinRequest,
      responses: { 200: access.issuedCertificatesResponse },
      errors: [...errors, 'clock-skew', 'machine-present', 'too-many-attempts'],
    },
  },
  '/v1/join/role': {
    POST: {
      summary: 'Returns the role of a token, so that a worker knows whether to become a server.',
      roles: ['worker', 'server'],
      body: access.tokenRoleRequest,
      responses: { 200: access.tokenRoleResponse },
      errors: ['no-authority', 'too-many-attempts'],
    },
  },
  '/v1/renew': {
    POST: {
      summary: "Renews the caller's certificates for the same key, even if they are not valid yet.",
      roles: ['reader', 'worker', 'server'],
      responses: { 200: access.issuedCertificatesResponse },
      errors,
    },
  },
  '/v1/tokens': {
    GET: {
      summary: 'Lists the valid tokens, without their secrets.',
      responses: { 200: access.tokensResponse },
      errors: ['no-authority'],
    },
    POST: {
      summary: 'Creates a token.',
      body: access.createTokenRequest,
      responses: { 201: access.newTokenResponse },
      errors,
    },
  },
  '/v1/tokens/{token}': {
    DELETE: {
      summary: 'Revokes a token. Certificates that were issued for it stay valid.',
      responses: { 200: access.tokenInfoResponse },
      errors: ['no-authority', 'not-found'],
    },
  },
  '/v1/certificates': {
    GET: {
      summary: 'Lists the holders of certificates.',
      responses: { 200: access.identitiesResponse },
      errors: ['no-authority'],
    },
  },
  '/v1/certificates/{holder}': {
    DELETE: {
      summary: 'Revokes all certificates and tokens of a name or machine ID.',
      responses: { 200: access.identityResponse },
      errors: [...errors, 'not-found'],
    },
  },
} as const satisfies OperationsByPath;
