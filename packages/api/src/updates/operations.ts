import * as Type from '@sinclair/typebox';
import { drainProgressResponse } from '@muster/protocol/schemas/move-responses';
import { listFreshnessQuery, rebootQuery } from '@muster/protocol/schemas/queries';
import { drainRequest } from '@muster/protocol/schemas/requests';
import * as updates from '@muster/protocol/schemas/update-schemas';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const osUpdateOperations = {
  '/v1/machines/{id}/reboot': {
    GET: {
      roles: ['reader'],
      summary: 'Returns what a reboot would do, and what would keep it from starting.',
      query: Type.Object({ ...listFreshnessQuery.properties, ...rebootQuery.properties }),
      responses: { 200: drainProgressResponse },
    },
    PUT: {
      changesUnits: true,
      summary: 'Drains, reboots and checks a machine (202). Uncordoning it cancels this.',
      body: drainRequest,
      responses: { 202: updates.rebootBegunResponse },
      errors: ['conflict', 'not-now', 'older-version', 'store-full'],
    },
  },
  '/v1/updates': {
    GET: snapshotGetOperation(
      'Lists which machines need a reboot, their progress, and what they wait for.',
      updates.osUpdatesResponse,
    ),
  },
  '/v1/updates/{group}': {
    PATCH: {
      summary: 'Turns the OS updates of a group on, changes their settings, or pauses them.',
      body: updates.updateGroupPatch,
      responses: { 200: updates.updateGroupResponse },
      errors: ['conflict', 'not-found', 'not-now', 'older-version', 'store-full'],
    },
    DELETE: {
      summary: 'Turns the OS updates of a group off, so that its machines reboot only on request.',
      responses: { 200: updates.updateGroupResponse },
      errors: ['conflict', 'not-found'],
    },
  },
  '/v1/updates/{group}/packages': {
    POST: {
      changesUnits: true,
      summary: "Starts, accepts or abandons the rollout of a group's package updates.",
      body: updates.packageActionRequest,
      responses: { 200: updates.packageActionResponse },
      errors: ['conflict', 'not-found', 'not-now', 'older-version', 'store-full'],
    },
  },
} as const satisfies OperationsByPath;
