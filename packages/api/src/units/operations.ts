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
      summary: 'All units.',
      query: incrementalListQuery,
      responses: { 200: units.unitsResponse },
    },
    POST: {
      deployers: 'unit-states',
      summary: 'Creates or changes units: all of them, or none if one is refused.',
      body: requests.unitsWriteRequest,
      responses: { 200: units.unitsWrittenResponse },
      errors: [...unitErrors, 'restore-held'],
    },
  },
  '/v1/units/destroy': {
    POST: {
      deployers: 'unit-names',
      summary: 'Destroys units. Names without a unit are no error.',
      body: requests.destroyRequest,
      responses: { 200: units.unitsDestroyedResponse },
      errors: ['restore-held'],
    },
  },
  '/v1/units/{name}': {
    GET: {
      deployers: 'unit',
      summary: 'One unit with its file, assignments and states.',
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
      'Why the unit is on its machines, or why it is on none.',
      units.placementExplainResponse,
      ['not-found'],
    ),
  },
  '/v1/states': {
    GET: {
      roles: ['reader'],
      summary: 'What systemd says of all units, and which units wait for a machine.',
      query: incrementalListQuery,
      responses: { 200: units.unitStatesResponse },
    },
  },
  '/v1/plan': {
    POST: {
      isReadOnly: true,
      summary: 'What `POST /v1/units` would do. Nothing is written.',
      body: requests.unitsDryRunRequest,
      responses: { 200: units.unitsDryRunResponse },
      errors: unitErrors,
    },
  },
  '/v1/wait': {
    POST: {
      roles: ['reader'],
      isReadOnly: true,
      summary: 'Waits until units have reached a state. Answers with lines of JSON.',
      body: requests.waitRequest,
      responses: { 200: waitProgressLine },
      contentType: 'application/x-ndjson',
    },
  },
} as const satisfies OperationsByPath;
