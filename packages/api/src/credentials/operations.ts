import * as schemas from '@muster/protocol/schemas/discovery-schemas';
import { listQuery } from '@muster/protocol/schemas/queries';
import type { Operations } from '../v1/openapi.ts';

export const credentialOperations = {
  '/v1/credentials': {
    GET: {
      roles: ['reader'],
      summary: 'The credentials that are set, without their values.',
      query: listQuery,
      answers: { 200: schemas.credentialsListAnswer },
    },
  },
  '/v1/credentials/{credential}': {
    GET: {
      roles: ['worker', 'server'],
      isForMachines: true,
      summary: 'The value, for a machine with a unit that names it. Admins do not get it.',
      answers: { 200: schemas.credentialValueAnswer },
      errors: ['conflict', 'not-found'],
    },
    PUT: {
      deployers: 'credential',
      summary: 'Stores a value. If it is new, the leader restarts the units that name it.',
      body: schemas.credentialRequest,
      answers: { 200: schemas.credentialWrittenAnswer },
      errors: ['conflict', 'older-version', 'restore-held', 'store-full'],
    },
    DELETE: {
      changesUnits: true,
      deployers: 'credential',
      summary: 'Removes a credential that no unit names.',
      answers: { 200: schemas.credentialWrittenAnswer },
      errors: ['conflict', 'in-use', 'not-found'],
    },
  },
  '/v1/credentials/{credential}/undo': {
    POST: {
      changesUnits: true,
      deployers: 'credential',
      summary: 'Exchanges the value and the previous one, and restarts the units that name it.',
      body: schemas.undoRequest,
      answers: { 200: schemas.credentialWrittenAnswer },
      errors: ['conflict', 'not-found', 'store-full'],
    },
  },
  '/v1/credentials/{credential}/previous': {
    DELETE: {
      deployers: 'credential',
      summary: 'Removes the previous value, so that it cannot come back.',
      answers: { 200: schemas.credentialWrittenAnswer },
      errors: ['conflict', 'not-found', 'store-full'],
    },
  },
  '/v1/credentials/{credential}/restarts': {
    GET: {
      roles: ['reader'],
      summary: 'How far the restarts for the latest value are.',
      query: listQuery,
      answers: { 200: schemas.restartsAnswer },
      errors: ['not-found'],
    },
  },
} as const satisfies Operations;
