import { perServer } from '@muster/control/common/context';
import {
  collectRouteTraffic,
  localCopyTraffic,
  localRouteTraffic,
} from '@muster/control/use/collect-traffic';
import {
  collectUsage,
  localUsageSample,
  machinesToPollForUsage,
} from '@muster/control/use/collect-usage';
import { trafficQuery, usageQuery } from '@muster/protocol/schemas/use-schemas';
import { StreamLimit } from '../http/stream-limit.ts';
import { validateQuery } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { diskOperations } from './disk-operations.ts';
import { historyOperations } from './history-operations.ts';

const rounds = perServer(() => new StreamLimit(20, 'requests for the use of units'));

export const usageOperations = defineOperations({
  '/v1/use': {
    GET: {
      roles: ['reader'],
      summary: 'Returns the CPU, memory and I/O counters of each unit.',
      description:
        'The machines are asked now, 32 at a time. A rate is the difference between two responses, divided by the difference in `at`.',
      query: usageQuery,
      errors: ['not-found', 'too-many-streams'],
      handle: ({ query, signal }, context) =>
        rounds(context).run(async () => {
          const filter = validateQuery(usageQuery, query);
          const chosen = machinesToPollForUsage((await context.units.cluster()).snapshot(), filter);
          return collectUsage(chosen, context, signal);
        }),
    },
  },
  '/v1/local/counters': {
    GET: {
      roles: ['server'],
      summary: "Returns the counters of this machine's units.",
      isLocal: true,
      errors: ['systemd-unavailable'],
      handle: (_, context) => localUsageSample(context),
    },
  },
  ...historyOperations,
  ...diskOperations,
  '/v1/traffic': {
    GET: {
      roles: ['reader'],
      summary: 'Returns the requests, errors and response times of each route.',
      description:
        'The ingress machines are asked now. Each has counted since its musterd started.',
      query: trafficQuery,
      errors: ['too-many-streams'],
      handle: ({ query, signal }, context) =>
        rounds(context).run(async () => {
          const filter = validateQuery(trafficQuery, query);
          const snapshot = (await context.units.cluster()).snapshot();
          return collectRouteTraffic(snapshot, filter, context, signal);
        }),
    },
  },
  '/v1/local/traffic': {
    GET: {
      roles: ['server'],
      summary: "Returns the traffic of this machine's proxy, by route.",
      query: trafficQuery,
      isLocal: true,
      handle: ({ query }, context) =>
        localRouteTraffic(context, validateQuery(trafficQuery, query)),
    },
  },
  '/v1/local/traffic/copies': {
    GET: {
      roles: ['server'],
      summary: "Returns the traffic of this machine's proxy, by instance.",
      isLocal: true,
      handle: (_, context) => localCopyTraffic(context),
    },
  },
});
