import * as schemas from '@muster/protocol/schemas/restore-schemas';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const restoreOperations = {
  '/v1/restore': {
    GET: snapshotGetOperation(
      'What the end of the hold after a restore will do, or which units are kept.',
      schemas.restoreStatusResponse,
    ),
  },
  '/v1/restore/accept': {
    POST: {
      summary: 'Has the leader end the hold (202), unless more would happen than the request says.',
      body: schemas.acceptRestoreRequest,
      responses: { 202: schemas.restoreAcceptedResponse },
      errors: ['conflict', 'not-now', 'stale-plan', 'store-full'],
    },
  },
  '/v1/kept/release': {
    POST: {
      summary: 'Lets the records of the cluster win over kept copies (202).',
      body: schemas.releaseKeptCopiesRequest,
      responses: { 202: schemas.keptCopiesReleasedResponse },
      errors: ['store-full'],
    },
  },
  '/v1/machines/{id}/kept-files': {
    GET: {
      summary: 'The unit files that a machine has kept. That machine answers.',
      responses: { 200: schemas.keptUnitFilesResponse },
      errors: ['machine-absent', 'machine-unreachable'],
    },
  },
  '/v1/local/kept-files': {
    GET: {
      roles: ['server'],
      summary: 'The unit files that this machine has kept. For other daemons.',
      responses: { 200: schemas.keptUnitFilesResponse },
      isLocal: true,
    },
  },
} as const satisfies OperationsByPath;
