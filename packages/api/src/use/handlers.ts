import { useQuery } from '@muster/protocol/schemas/use-schemas';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { HandlersOf } from '../http/router.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { checkQuery } from '../v1/check-body.ts';
import { collectUsage, ownSample } from './ask-machines.ts';
import { chooseMachines } from './choose-machines.ts';
import type { useOperations } from './operations.ts';

const maxRounds = 20;

export function useHandlers(context: ApiContext): HandlersOf<typeof useOperations> {
  const rounds = new StreamLimit(maxRounds, 'requests for the use of units');
  return {
    '/v1/use': {
      GET: ({ query, res, signal }) =>
        rounds.run(async () => {
          const filter = checkQuery(useQuery, query);
          const chosen = chooseMachines((await context.units.cluster()).snapshot(), filter);
          sendJson(res, 200, await collectUsage(chosen, context, signal));
        }),
    },
    '/v1/local/counters': { GET: async ({ res }) => sendJson(res, 200, await ownSample(context)) },
  };
}
