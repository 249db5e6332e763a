import * as Type from '@sinclair/typebox';
import {
  localExecsQuery,
  localExecsStoppedResponse,
  execMachineQuery,
  execsStoppedResponse,
  execTargetResponse,
} from '@muster/protocol/schemas/run-schemas';
import type { OperationsByPath } from '../v1/openapi.ts';

const frames = {
  responses: { 101: Type.String({ description: 'The frames of `Upgrade: muster-run`.' }) },
  contentType: 'application/octet-stream',
} as const;

const local = { roles: ['server'], isLocal: true, worksOnWorkers: true } as const;

export const runOperations = {
  '/v1/units/{name}/run-place': {
    GET: {
      deployers: 'unit',
      summary: 'Chooses the unit and machine for a run.',
      query: execMachineQuery,
      responses: { 200: execTargetResponse },
      errors: ['not-found', 'not-placed', 'not-on-machine', 'machine-absent'],
    },
  },
  '/v1/units/{name}/runs': {
    POST: {
      ...frames,
      deployers: 'run',
      summary: 'Starts a run of exactly this unit on `machine`, or attaches to it.',
      query: execMachineQuery,
      errors: ['machine-absent', 'machine-unreachable', 'older-version', 'systemd-unavailable'],
    },
    DELETE: {
      deployers: 'unit',
      summary: 'Stops the runs of a unit or template on all machines, or on `machine`.',
      query: execMachineQuery,
      responses: { 200: execsStoppedResponse },
      errors: ['not-found'],
    },
  },
  '/v1/local/runs': {
    POST: {
      ...local,
      ...frames,
      summary: 'Starts a run on this machine, or attaches to it. No event is stored.',
      errors: ['systemd-unavailable'],
    },
    DELETE: {
      ...local,
      summary: 'Stops the runs of `unit` on this machine.',
      query: localExecsQuery,
      responses: { 200: localExecsStoppedResponse },
      errors: ['systemd-unavailable', 'systemd-refused'],
    },
  },
} as const satisfies OperationsByPath;
