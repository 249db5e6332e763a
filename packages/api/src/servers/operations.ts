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
      summary: 'Lists the servers and their etcd members. It works without a majority.',
      description:
        'Each member is asked now, so the request takes 2 to 4 s if one is silent. If musterd has not read etcd since it started, it knows no revocations, and accepts every unexpired certificate of the cluster. A server checks its own `health` every 10 s, and stores a new report when a state changes, or a size changes by a tenth and by 4 MiB. While etcd accepts no writes, the servers ask each other for their reports.',
      responses: { 200: serversResponse },
    },
  },
  '/v1/servers/maintenance': {
    GET: {
      roles: ['reader'],
      summary: 'Returns the current or next restart or defragmentation of etcd.',
      description: 'The status is 409 on a worker, and with an external etcd.',
      responses: { 200: etcdMaintenanceResponse },
      errors: ['not-now'],
    },
    POST: {
      summary:
        'Starts the next maintenance of etcd (202), even if that stops units with `OnPartition=stop`.',
      description:
        'The status is 200 if nothing is due, and 409 if the work is blocked, on a worker, and with an external etcd.',
      responses: { 200: etcdMaintenanceResponse, 202: etcdMaintenanceResponse },
      errors: ['not-now', 'store-full'],
    },
  },
} as const satisfies OperationsByPath;
