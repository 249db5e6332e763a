import * as Type from '@sinclair/typebox';
import { stickyHomesResponse } from '@muster/protocol/schemas/discovery-schemas';
import * as machines from '@muster/protocol/schemas/machine-responses';
import * as moves from '@muster/protocol/schemas/move-responses';
import {
  drainQuery,
  listFreshnessQuery,
  incrementalListQuery,
} from '@muster/protocol/schemas/queries';
import * as requests from '@muster/protocol/schemas/requests';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const machineOperations = {
  '/v1/machines': {
    GET: {
      roles: ['reader'],
      summary: 'Present machines, and absent ones that have units.',
      query: incrementalListQuery,
      responses: { 200: machines.machinesResponse },
    },
  },
  '/v1/machine-names': {
    GET: snapshotGetOperation(
      'The host names and addresses of all known machines, also of absent ones.',
      machines.machineNamesResponse,
    ),
  },
  '/v1/machines/{id}': {
    DELETE: {
      summary: 'Removes everything that is stored about an absent machine.',
      responses: { 200: machines.machineForgottenResponse, 202: machines.machineForgottenResponse },
      errors: ['conflict', 'machine-present', 'store-full'],
    },
  },
  '/v1/machines/{id}/metadata': {
    PATCH: {
      changesUnits: true,
      summary: 'Sets metadata of a machine, also of an absent one.',
      body: requests.metadataPatch,
      responses: { 200: machines.metadataResponse },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/machines/{id}/cordon': {
    PUT: {
      summary: 'The machine gets no new units. Those that it has stay there.',
      body: requests.cordonRequest,
      responses: { 200: machines.cordonResponse },
      errors: ['conflict', 'older-version', 'restore-held', 'store-full'],
    },
    DELETE: {
      summary: 'The machine gets new units again, and is not drained any more.',
      responses: { 200: machines.cordonResponse },
      errors: ['conflict'],
    },
  },
  '/v1/machines/{id}/drain': {
    GET: {
      roles: ['reader'],
      summary: 'How far the drain of the machine is, or what it would do.',
      query: Type.Object({ ...listFreshnessQuery.properties, ...drainQuery.properties }),
      responses: { 200: moves.drainProgressResponse },
    },
    PUT: {
      changesUnits: true,
      summary: 'Moves its units to other machines (202). `DELETE …/cordon` ends this.',
      body: requests.drainRequest,
      responses: { 202: moves.drainBegunResponse },
      errors: ['conflict', 'not-now', 'older-version', 'store-full'],
    },
  },
  '/v1/units/{name}/move': {
    POST: {
      changesUnits: true,
      summary: 'Moves the unit to a machine (202), with those that have to be with it.',
      body: requests.moveRequest,
      responses: { 200: moves.moveBegunResponse, 202: moves.moveBegunResponse },
      errors: ['conflict', 'leaves-data', 'not-found', 'not-now', 'older-version', 'store-full'],
    },
  },
  '/v1/homes': {
    GET: snapshotGetOperation(
      'The machines with the data of sticky units, also of destroyed ones.',
      stickyHomesResponse,
    ),
  },
  '/v1/brake': {
    GET: snapshotGetOperation(
      'Whether units of absent machines stay where they are.',
      machines.brakeStatusResponse,
    ),
  },
  '/v1/brake/release': {
    POST: {
      changesUnits: true,
      summary: 'Accepts that absent machines are lost, so that their units are placed elsewhere.',
      body: requests.machineIdsRequest,
      responses: { 200: machines.declaredLostResponse },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/moves': {
    GET: snapshotGetOperation('Moves that drains and users have asked for.', moves.movesResponse),
  },
} as const satisfies OperationsByPath;
