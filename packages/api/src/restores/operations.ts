import * as schemas from '@muster/protocol/schemas/restore-schemas';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const restoreOperations = {
  '/v1/restore': {
    GET: snapshotGetOperation(
      'Returns what accepting a restore will do, or which units are kept after it.',
      schemas.restoreStatusResponse,
    ),
  },
  '/v1/restore/accept': {
    POST: {
      summary: 'Accepts a restore, which ends the scheduling pause (202).',
      description:
        'Send what the operator has seen in `GET /v1/restore`. If more machines are missing or more units would start by now, the request fails with `stale-plan`. It can be repeated.',
      body: schemas.acceptRestoreRequest,
      responses: { 202: schemas.restoreAcceptedResponse },
      errors: ['conflict', 'not-now', 'stale-plan', 'store-full'],
    },
  },
  '/v1/kept/release': {
    POST: {
      summary: "Releases kept instances, so that the cluster's records apply to them (202).",
      body: schemas.releaseKeptCopiesRequest,
      responses: { 202: schemas.keptCopiesReleasedResponse },
      errors: ['conflict', 'restore-held', 'store-full'],
    },
  },
  '/v1/machines/{id}/kept-files': {
    GET: {
      summary: 'Fetches the unit files that a machine has kept since a restore.',
      responses: { 200: schemas.keptUnitFilesResponse },
      errors: ['machine-absent', 'machine-unreachable'],
    },
  },
  '/v1/local/kept-files': {
    GET: {
      roles: ['server'],
      summary: 'Returns the unit files that this machine has kept since a restore.',
      responses: { 200: schemas.keptUnitFilesResponse },
      isLocal: true,
    },
  },
} as const satisfies OperationsByPath;
