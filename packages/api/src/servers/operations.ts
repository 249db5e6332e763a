import {
  etcdMaintenanceResponse,
  serversResponse,
} from '@muster/protocol/schemas/server-responses';
import type { OperationsByPath } from '../v1/openapi.ts';

export const etcdServerOperations = {
  '/v1/servers': {
    GET: {
      roles: ['reader'],
      worksWithoutStore: true,
      summary: "The servers and etcd's members, which are asked now. It needs no majority.",
      responses: { 200: serversResponse },
    },
  },
  '/v1/servers/maintenance': {
    GET: {
      roles: ['reader'],
      summary: 'The restart or defragmentation of etcd that is under way, or comes next.',
      responses: { 200: etcdMaintenanceResponse },
      errors: ['not-now'],
    },
    POST: {
      summary: 'Begins it (202), even if that stops units with OnPartition=stop.',
      responses: { 200: etcdMaintenanceResponse, 202: etcdMaintenanceResponse },
      errors: ['not-now', 'store-full'],
    },
  },
} as const satisfies OperationsByPath;
