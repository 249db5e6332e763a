import * as Type from '@sinclair/typebox';
import { machineUsageResponse } from '@muster/protocol/schemas/machine-responses';
import { unitStatusQuery, journalQuery } from '@muster/protocol/schemas/queries';
import type { OperationsByPath } from '../v1/openapi.ts';

const remote = ['machine-absent', 'machine-unreachable', 'systemd-unavailable'] as const;
const inspection = {
  responses: { 200: Type.String() },
  contentType: 'text/plain; charset=utf-8',
  errors: ['systemd-unavailable', 'systemd-refused'],
} as const;
const remoteInspection = {
  ...inspection,
  errors: [...inspection.errors, ...remote, 'not-found', 'not-placed', 'several-machines'],
} as const;

export const systemdQueryOperations = {
  '/v1/machines/{id}/use': {
    GET: {
      roles: ['reader'],
      summary: "Returns the total resource usage of a machine's units.",
      responses: { 200: machineUsageResponse },
      errors: remote,
    },
  },
  '/v1/units/{name}/status': {
    GET: {
      ...remoteInspection,
      deployers: 'copy',
      summary: "Returns the output of `systemctl status` on the unit's machine.",
      query: unitStatusQuery,
    },
  },
  '/v1/units/{name}/journal': {
    GET: {
      ...remoteInspection,
      deployers: 'copy',
      summary: 'Returns the journal of a unit on one machine, oldest entry first.',
      query: Type.Object({ ...unitStatusQuery.properties, ...journalQuery.properties }),
      errors: [...remoteInspection.errors, 'too-many-streams'],
    },
  },
  '/v1/local/units/{name}/status': {
    GET: {
      roles: ['server'],
      ...inspection,
      summary: 'Returns the status of a unit on this machine.',
      isLocal: true,
    },
  },
  '/v1/local/units/{name}/journal': {
    GET: {
      roles: ['server'],
      ...inspection,
      summary: 'Returns the journal of a unit on this machine.',
      query: journalQuery,
      isLocal: true,
      errors: [...inspection.errors, 'too-many-streams'],
    },
  },
  '/v1/local/use': {
    GET: {
      roles: ['server'],
      summary: "Returns the total resource usage of this machine's units.",
      responses: { 200: machineUsageResponse },
      isLocal: true,
      errors: ['systemd-unavailable'],
    },
  },
} as const satisfies OperationsByPath;
