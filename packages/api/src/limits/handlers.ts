import { limitsRequest } from '@muster/protocol/schemas/limits-schemas';
import type { ClusterAuthServices } from '../access/cluster-access.ts';
import { writeContextOf } from '../http/context.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import type { HandlersOf } from '../http/router.ts';
import { snapshotGetHandler } from '../lists/list-handlers.ts';
import { readValidJson } from '../v1/check-body.ts';
import { projectInPath } from '../v1/read-request.ts';
import type { limitsOperations } from './operations.ts';
import { renderAllLimits } from './render-limits.ts';
import { removeLimits, setLimits } from './write-limits.ts';

export function limitsHandlers(
  context: ApiContext,
  access: ClusterAuthServices | undefined,
): HandlersOf<typeof limitsOperations> {
  return {
    '/v1/limits': { GET: snapshotGetHandler(context, renderAllLimits) },
    '/v1/limits/{project}': {
      PATCH: async (exchange) => {
        const project = projectInPath(exchange);
        const request = await readValidJson(exchange, limitsRequest);
        if (access === undefined) {
          const message =
            'limits need a cluster that "musterctl init" has made: in this one, a unit could get around them through etcd or the API';
          throw new HttpError(409, 'no-authority', message);
        }
        const body = await setLimits(writeContextOf(exchange, context), project, request);
        sendJson(exchange.res, 200, body);
      },
      DELETE: async (exchange) => {
        const writer = writeContextOf(exchange, context);
        const body = await removeLimits(writer, projectInPath(exchange), access?.registry);
        sendJson(exchange.res, 200, body);
      },
    },
  };
}
