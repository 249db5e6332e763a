import type { LimitsRequest } from '@muster/protocol';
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
import { decideProjectLimits } from './decide-limits.ts';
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
        await assertServerVersionsKnown(context, project, request);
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

/**
 * Refuses to isolate a project while a server is absent. The check of versions sees only present
 * machines, and an older server would drop `connect` with its next change of these limits.
 */
async function assertServerVersionsKnown(
  { servers, units, self }: ApiContext,
  project: string,
  request: LimitsRequest,
): Promise<void> {
  const { connect, force } = request;
  if (connect == null || force === true || servers?.isManaged !== true) return;
  const snapshot = (await units.cluster()).snapshot();
  const { machines, limits } = snapshot;
  if (limits.get(project)?.connect !== undefined) return;
  const unknown = (await servers.look()).servers.find(
    ({ machine, health }) => !machines.has(machine ?? '') && health?.version !== self.version,
  );
  if (unknown === undefined) return;
  // The other refusals come first, because --force overrides them too.
  decideProjectLimits(snapshot, project, request);
  const message = `the server ${unknown.name} is absent or has another version, and an older musterd would open ${project} again: bring it back with version ${self.version}, remove it with "musterctl machine forget", or say --force`;
  throw new HttpError(409, 'older-version', message);
}
