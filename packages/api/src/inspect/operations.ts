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
      summary: 'What the units of a machine use now.',
      responses: { 200: machineUsageResponse },
      errors: remote,
    },
  },
  '/v1/units/{name}/status': {
    GET: {
      ...remoteInspection,
      deployers: 'copy',
      summary: 'What `systemctl status` prints on the machine of the unit.',
      query: unitStatusQuery,
    },
  },
  '/v1/units/{name}/journal': {
    GET: {
      ...remoteInspection,
      deployers: 'copy',
      summary: 'The journal of the unit on its machine, oldest entry first.',
      query: Type.Object({ ...unitStatusQuery.properties, ...journalQuery.properties }),
      errors: [...remoteInspection.errors, 'too-many-streams'],
    },
  },
  '/v1/local/units/{name}/status': {
    GET: {
      roles: ['server'],
      ...inspection,
      summary: 'Status of a unit on this machine. For other daemons.',
      isLocal: true,
    },
  },
  '/v1/local/units/{name}/journal': {
    GET: {
      roles: ['server'],
      ...inspection,
      summary: 'Journal of a unit on this machine. For other daemons.',
      query: journalQuery,
      isLocal: true,
      errors: [...inspection.errors, 'too-many-streams'],
    },
  },
  '/v1/local/use': {
    GET: {
      roles: ['server'],
      summary: 'What the units of this machine use now. For other daemons.',
      responses: { 200: machineUsageResponse },
      isLocal: true,
      errors: ['systemd-unavailable'],
    },
  },
} as const satisfies OperationsByPath;
