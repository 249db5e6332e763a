import * as schemas from '@muster/protocol/schemas/discovery-schemas';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const credentialOperations = {
  '/v1/credentials': {
    GET: snapshotGetOperation(
      'Lists the secrets and their units, without values.',
      schemas.credentialsListResponse,
    ),
  },
  '/v1/credentials/{credential}': {
    GET: {
      roles: ['worker', 'server'],
      isForMachines: true,
      summary: 'Returns the value to a machine with a unit that uses it. Admins cannot read it.',
      responses: { 200: schemas.credentialValueResponse },
      errors: ['conflict', 'not-found'],
    },
    PUT: {
      deployers: 'credential',
      summary: 'Stores a secret. If the value is new, the leader restarts the units that use it.',
      body: schemas.setCredentialRequest,
      responses: { 200: schemas.credentialWrittenResponse },
      errors: ['conflict', 'older-version', 'restore-held', 'store-full'],
    },
    DELETE: {
      changesUnits: true,
      deployers: 'credential',
      summary: 'Removes a secret that no unit uses.',
      responses: { 200: schemas.credentialWrittenResponse },
      errors: ['conflict', 'in-use', 'not-found'],
    },
  },
  '/v1/credentials/{credential}/undo': {
    POST: {
      changesUnits: true,
      deployers: 'credential',
      summary: 'Swaps the current and the previous value, and restarts the units that use it.',
      body: schemas.undoCredentialRequest,
      responses: { 200: schemas.credentialWrittenResponse },
      errors: ['conflict', 'not-found', 'store-full'],
    },
  },
  '/v1/credentials/{credential}/previous': {
    DELETE: {
      deployers: 'credential',
      summary: 'Removes the previous value, so that it cannot be restored.',
      responses: { 200: schemas.credentialWrittenResponse },
      errors: ['conflict', 'not-found', 'store-full'],
    },
  },
  '/v1/credentials/{credential}/restarts': {
    GET: snapshotGetOperation(
      'Returns the progress of the restarts for the latest value.',
      schemas.credentialRestartsResponse,
      ['not-found'],
    ),
  },
} as const satisfies OperationsByPath;
