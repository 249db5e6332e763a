import { incrementalListQuery } from '@muster/protocol/schemas/queries';
import * as requests from '@muster/protocol/schemas/requests';
import * as units from '@muster/protocol/schemas/unit-responses';
import { waitProgressLine } from '@muster/protocol/schemas/wait-line';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

const unitErrors = [
  'confined',
  'change-failed',
  'conflict',
  'content-missing',
  'kept',
  'not-found',
  'not-launched',
  'not-on-machine',
  'older-version',
  'other-content',
  'refused',
  'store-full',
  'template',
  'unit-file',
  'unit-file-syntax',
] as const;

export const unitOperations = {
  '/v1/units': {
    GET: {
      roles: ['reader'],
      summary: 'Lists all units.',
      query: incrementalListQuery,
      responses: { 200: units.unitsResponse },
    },
    POST: {
      deployers: 'unit-states',
      summary: 'Creates or changes units. If one is refused, nothing is stored.',
      body: requests.unitsWriteRequest,
      responses: { 200: units.unitsWrittenResponse },
      errors: [...unitErrors, 'restore-held'],
    },
  },
  '/v1/units/destroy': {
    POST: {
      deployers: 'unit-names',
      summary: 'Destroys units. Unknown names are not an error.',
      body: requests.destroyRequest,
      responses: { 200: units.unitsDestroyedResponse },
      errors: ['restore-held'],
    },
  },
  '/v1/units/{name}': {
    GET: {
      deployers: 'unit',
      summary: 'Returns a unit with its file, assignments and states.',
      responses: { 200: units.unitDetailResponse },
      errors: ['not-found'],
    },
    PUT: {
      summary: 'Creates (201) or changes a unit.',
      body: requests.putUnitRequest,
      responses: { 200: units.unitWriteResult, 201: units.unitWriteResult },
      errors: [...unitErrors, 'restore-held'],
    },
    DELETE: {
      deployers: 'unit',
      summary: 'Destroys a unit.',
      responses: { 200: units.destroyResult },
      errors: ['conflict', 'not-found', 'restore-held'],
    },
  },
  '/v1/units/{name}/explanation': {
    GET: snapshotGetOperation(
      'Explains why a unit is on its machines, or on none.',
      units.placementExplainResponse,
      ['not-found'],
    ),
  },
  '/v1/states': {
    GET: {
      roles: ['reader'],
      summary: 'Lists the state of every instance, and the pending units.',
      query: incrementalListQuery,
      responses: { 200: units.unitStatesResponse },
    },
  },
  '/v1/plan': {
    POST: {
      isReadOnly: true,
      summary: 'Returns what `POST /v1/units` would do. Nothing is written.',
      body: requests.unitsDryRunRequest,
      responses: { 200: units.unitsDryRunResponse },
      errors: unitErrors,
    },
  },
  '/v1/wait': {
    POST: {
      roles: ['reader'],
      isReadOnly: true,
      summary: 'Waits until units have reached a state.',
      description:
        'Each line of the response is one JSON object. The last is `end`, or `error` if the wait was interrupted; an outage of etcd does not end it. A unit is launched when it is active and passes its health check, or has finished successfully, on all its machines. Send `rolling: true` if a write result had `isRolling`, or else `rolling: false` if one had `failedChange`.',
      body: requests.waitRequest,
      responses: { 200: waitProgressLine },
      contentType: 'application/x-ndjson',
    },
  },
} as const satisfies OperationsByPath;
