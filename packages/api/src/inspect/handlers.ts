import type { ApiContext } from '../http/context.ts';
import type { HandlersOf } from '../http/router.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { inspectLocalUnit, inspectUnit } from './inspect-unit.ts';
import { getLocalUsage, getMachineUsage } from './machine-usage.ts';
import type { inspectOperations } from './operations.ts';

const maxJournals = 100;

/** The handlers that query a machine's systemd instead of etcd. */
export function inspectHandlers(context: ApiContext): HandlersOf<typeof inspectOperations> {
  const options = { ...context, journals: new StreamLimit(maxJournals, 'journals') };
  return {
    '/v1/machines/{id}/use': { GET: (exchange) => getMachineUsage(exchange, context) },
    '/v1/units/{name}/status': { GET: (exchange) => inspectUnit('status', exchange, options) },
    '/v1/units/{name}/journal': { GET: (exchange) => inspectUnit('journal', exchange, options) },
    '/v1/local/units/{name}/status': {
      GET: (exchange) => inspectLocalUnit('status', exchange, options),
    },
    '/v1/local/units/{name}/journal': {
      GET: (exchange) => inspectLocalUnit('journal', exchange, options),
    },
    '/v1/local/use': { GET: (exchange) => getLocalUsage(exchange, context) },
  };
}
