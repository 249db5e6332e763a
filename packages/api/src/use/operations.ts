import {
  copyTrafficResponse,
  localTrafficResponse,
  trafficQuery,
  trafficResponse,
  usageCountersResponse,
  usageQuery,
  usageResponse,
} from '@muster/protocol/schemas/use-schemas';
import type { OperationsByPath } from '../v1/openapi.ts';

export const usageOperations = {
  '/v1/use': {
    GET: {
      roles: ['reader'],
      summary: 'Returns the CPU, memory and I/O counters of each unit.',
      description:
        'The machines are asked now, 32 at a time. A rate is the difference between two responses, divided by the difference in `at`.',
      query: usageQuery,
      responses: { 200: usageResponse },
      errors: ['not-found', 'too-many-streams'],
    },
  },
  '/v1/local/counters': {
    GET: {
      roles: ['server'],
      summary: "Returns the counters of this machine's units.",
      responses: { 200: usageCountersResponse },
      isLocal: true,
      errors: ['systemd-unavailable'],
    },
  },
  '/v1/traffic': {
    GET: {
      roles: ['reader'],
      summary: 'Returns the requests, errors and response times of each route.',
      description:
        'The ingress machines are asked now. Each has counted since its musterd started.',
      query: trafficQuery,
      responses: { 200: trafficResponse },
      errors: ['too-many-streams'],
    },
  },
  '/v1/local/traffic': {
    GET: {
      roles: ['server'],
      summary: "Returns the traffic of this machine's proxy, by route.",
      query: trafficQuery,
      responses: { 200: localTrafficResponse },
      isLocal: true,
    },
  },
  '/v1/local/traffic/copies': {
    GET: {
      roles: ['server'],
      summary: "Returns the traffic of this machine's proxy, by instance.",
      responses: { 200: copyTrafficResponse },
      isLocal: true,
    },
  },
} as const satisfies OperationsByPath;
