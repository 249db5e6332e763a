import * as schemas from '@muster/protocol/schemas/discovery-schemas';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const credentialOperations = {
  '/v1/credentials': {
    GET: snapshotGetOperation(
      'The credentials that are set, without their values.',
      schemas.credentialsListResponse,
    ),
  },
  '/v1/credentials/{credential}': {
    GET: {
      roles: ['worker', 'server'],
      isForMachines: true,
      summary: 'The value, for a machine with a unit that names it. Admins do not get it.',
      responses: { 200: schemas.credentialValueResponse },
      errors: ['conflict', 'not-found'],
    },
    PUT: {
      deployers: 'credential',
      summary: 'Stores a value. If it is new, the leader restarts the units that name it.',
      body: schemas.setCredentialRequest,
      responses: { 200: schemas.credentialWrittenResponse },
      errors: ['conflict', 'older-version', 'restore-held', 'store-full'],
    },
    DELETE: {
      changesUnits: true,
      deployers: 'credential',
      summary: 'Removes a credential that no unit names.',
      responses: { 200: schemas.credentialWrittenResponse },
      errors: ['conflict', 'in-use', 'not-found'],
    },
  },
  '/v1/credentials/{credential}/undo': {
    POST: {
      changesUnits: true,
      deployers: 'credential',
      summary: 'Exchanges the value and the previous one, and restarts the units that name it.',
      body: schemas.undoCredentialRequest,
      responses: { 200: schemas.credentialWrittenResponse },
      errors: ['conflict', 'not-found', 'store-full'],
    },
  },
  '/v1/credentials/{credential}/previous': {
    DELETE: {
      deployers: 'credential',
      summary: 'Removes the previous value, so that it cannot come back.',
      responses: { 200: schemas.credentialWrittenResponse },
      errors: ['conflict', 'not-found', 'store-full'],
    },
  },
  '/v1/credentials/{credential}/restarts': {
    GET: snapshotGetOperation(
      'How far the restarts for the latest value are.',
      schemas.credentialRestartsResponse,
      ['not-found'],
    ),
  },
} as const satisfies OperationsByPath;
