import * as changes from '@muster/protocol/schemas/change-responses';
import { snapshotOperation } from '../v1/openapi.ts';
import type { Operations } from '../v1/openapi.ts';

const retryErrors = ['conflict', 'content-missing', 'not-found'] as const;

export const changeOperations = {
  '/v1/failed-changes': {
    GET: snapshotOperation(
      'The rolling changes that a stored failure holds back.',
      changes.failedChangesResponse,
    ),
  },
  '/v1/units/{name}/retry': {
    POST: {
      changesUnits: true,
      deployers: 'unit',
      summary: 'Tries the failed change of a unit or template again (202), if there is one.',
      responses: { 200: changes.retryResponse, 202: changes.retryResponse },
      errors: retryErrors,
    },
  },
  '/v1/projects/{project}/retry': {
    POST: {
      changesUnits: true,
      deployers: 'project',
      summary: 'Tries again what has failed in the rollout of a project (202), if anything has.',
      responses: { 200: changes.retryResponse, 202: changes.retryResponse },
      errors: retryErrors,
    },
  },
} as const satisfies Operations;
