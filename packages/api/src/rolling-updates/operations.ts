import * as changes from '@muster/protocol/schemas/change-responses';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

const retryErrors = ['conflict', 'content-missing', 'not-found'] as const;

export const failedChangeOperations = {
  '/v1/failed-changes': {
    GET: snapshotGetOperation(
      'Lists the rolling updates that a failure has stopped.',
      changes.failedChangesResponse,
    ),
  },
  '/v1/units/{name}/retry': {
    POST: {
      changesUnits: true,
      deployers: 'unit',
      summary: 'Retries the failed update of a unit or template (202), if there is one.',
      responses: { 200: changes.rolloutRetryResponse, 202: changes.rolloutRetryResponse },
      errors: retryErrors,
    },
  },
  '/v1/projects/{project}/retry': {
    POST: {
      changesUnits: true,
      deployers: 'project',
      summary: 'Retries what has failed in the rollout of a project (202), if anything has.',
      responses: { 200: changes.rolloutRetryResponse, 202: changes.rolloutRetryResponse },
      errors: retryErrors,
    },
  },
} as const satisfies OperationsByPath;
