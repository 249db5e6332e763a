import * as Type from '@sinclair/typebox';
import { stickyPinsResponse } from '@muster/protocol/schemas/discovery-schemas';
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

export const dataMoveQuery = Type.Object({ machine: requests.machineId });

export const machineOperations = {
  '/v1/machines': {
    GET: {
      roles: ['reader'],
      summary: 'Lists the reachable machines, and unreachable ones that have units.',
      query: incrementalListQuery,
      responses: { 200: machines.machinesResponse },
    },
  },
  '/v1/machine-names': {
    GET: snapshotGetOperation(
      'Lists the host names and addresses of all known machines, including unreachable ones.',
      machines.machineNamesResponse,
    ),
  },
  '/v1/machines/{id}': {
    DELETE: {
      summary: 'Removes all records of an unreachable machine (202 if that takes more than 10 s).',
      responses: { 200: machines.machineForgottenResponse, 202: machines.machineForgottenResponse },
      errors: ['conflict', 'machine-present', 'store-full'],
    },
  },
  '/v1/machines/{id}/metadata': {
    PATCH: {
      changesUnits: true,
      summary: 'Sets the metadata of a machine.',
      description:
        'The machine may be unreachable, and keeps this metadata while it is. A machine can have 256 KiB of it.',
      body: requests.metadataPatch,
      responses: { 200: machines.metadataResponse },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/machines/{id}/cordon': {
    PUT: {
      summary: 'Cordons a machine: it keeps its units, but gets no new ones.',
      body: requests.cordonRequest,
      responses: { 200: machines.cordonResponse },
      errors: ['conflict', 'older-version', 'restore-held', 'store-full'],
    },
    DELETE: {
      summary: 'Uncordons a machine, and ends its drain or reboot.',
      responses: { 200: machines.cordonResponse },
      errors: ['conflict', 'not-now'],
    },
  },
  '/v1/machines/{id}/drain': {
    GET: {
      roles: ['reader'],
      summary: 'Returns the progress of a drain, or what a drain would do.',
      query: Type.Object({ ...listFreshnessQuery.properties, ...drainQuery.properties }),
      responses: { 200: moves.drainProgressResponse },
    },
    PUT: {
      changesUnits: true,
      summary: 'Drains a machine (202). It gets no new units until it is uncordoned.',
      body: requests.drainRequest,
      responses: { 202: moves.drainBegunResponse },
      errors: ['conflict', 'not-now', 'older-version', 'store-full'],
    },
  },
  '/v1/units/{name}/move': {
    POST: {
      changesUnits: true,
      summary: 'Moves a unit, and those that must run with it, to a machine (202).',
      body: requests.moveRequest,
      responses: { 200: moves.moveBegunResponse, 202: moves.moveBegunResponse },
      errors: ['conflict', 'leaves-data', 'not-found', 'not-now', 'older-version', 'store-full'],
    },
  },
  '/v1/units/{name}/data-move-plan': {
    GET: {
      summary: 'Returns what `musterctl move --with-data` has to move, or why it cannot.',
      query: dataMoveQuery,
      responses: { 200: moves.dataMovePlanResponse },
      errors: ['not-found', 'not-now', 'older-version'],
    },
  },
  '/v1/homes': {
    GET: snapshotGetOperation(
      'Lists the machines to which sticky units are pinned, including destroyed units.',
      stickyPinsResponse,
    ),
  },
  '/v1/brake': {
    GET: snapshotGetOperation(
      'Returns whether the brake has suspended failover.',
      machines.brakeStatusResponse,
    ),
  },
  '/v1/brake/release': {
    POST: {
      changesUnits: true,
      summary: 'Declares unreachable machines lost, so that their units start elsewhere.',
      body: requests.machineIdsRequest,
      responses: { 200: machines.declaredLostResponse },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/moves': {
    GET: snapshotGetOperation(
      'Lists the moves that drains and users have requested.',
      moves.movesResponse,
    ),
  },
} as const satisfies OperationsByPath;
