import { trafficQuery, usageQuery } from '@muster/protocol/schemas/use-schemas';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { HandlersOf } from '../http/router.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { validateQuery } from '../v1/check-body.ts';
import { collectRouteTraffic, localCopyTraffic, localRouteTraffic } from './collect-traffic.ts';
import { collectUsage, localUsageSample, machinesToPollForUsage } from './collect-usage.ts';
import type { usageOperations } from './operations.ts';

const maxRounds = 20;

export function usageHandlers(context: ApiContext): HandlersOf<typeof usageOperations> {
  const rounds = new StreamLimit(maxRounds, 'requests for the use of units');
  return {
    '/v1/use': {
      GET: ({ query, res, signal }) =>
        rounds.run(async () => {
          const filter = validateQuery(usageQuery, query);
          const chosen = machinesToPollForUsage((await context.units.cluster()).snapshot(), filter);
          sendJson(res, 200, await collectUsage(chosen, context, signal));
        }),
    },
    '/v1/local/counters': {
      GET: async ({ res }) => sendJson(res, 200, await localUsageSample(context)),
    },
    '/v1/traffic': {
      GET: ({ query, res, signal }) =>
        rounds.run(async () => {
          const filter = validateQuery(trafficQuery, query);
          const snapshot = (await context.units.cluster()).snapshot();
          sendJson(res, 200, await collectRouteTraffic(snapshot, filter, context, signal));
        }),
    },
    '/v1/local/traffic': {
      GET: async ({ query, res }) =>
        sendJson(res, 200, await localRouteTraffic(context, validateQuery(trafficQuery, query))),
    },
    '/v1/local/traffic/copies': {
      GET: async ({ res }) => sendJson(res, 200, await localCopyTraffic(context)),
    },
  };
}
