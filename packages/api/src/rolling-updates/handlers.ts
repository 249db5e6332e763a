import { writeContextOf } from '../http/context.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import type { HandlersOf } from '../http/router.ts';
import { snapshotGetHandler } from '../lists/list-handlers.ts';
import { projectInPath, unitNameInPath } from '../v1/read-request.ts';
import { renderFailedChanges } from './change-notes.ts';
import type { failedChangeOperations } from './operations.ts';
import type { ChangeRetryTarget } from './plan-retry.ts';
import { retryFailedChange } from './retry-change.ts';

export function failedChangeHandlers(
  context: ApiContext,
): HandlersOf<typeof failedChangeOperations> {
  const retry = async (exchange: HttpExchange, target: ChangeRetryTarget): Promise<void> => {
    const body = await retryFailedChange(writeContextOf(exchange, context), target);
    sendJson(exchange.res, body.result === 'begun' ? 202 : 200, body);
  };
  return {
    '/v1/failed-changes': { GET: snapshotGetHandler(context, renderFailedChanges) },
    '/v1/units/{name}/retry': {
      POST: (exchange) => retry(exchange, { unit: unitNameInPath(exchange) }),
    },
    '/v1/projects/{project}/retry': {
      POST: (exchange) => retry(exchange, { project: projectInPath(exchange) }),
    },
  };
}
