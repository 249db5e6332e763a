import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { decideProjectLimits } from '@muster/control/limits/decide-limits';
import { renderAllLimits } from '@muster/control/limits/render-limits';
import { removeLimits, setLimits } from '@muster/control/limits/write-limits';
import type { LimitsRequest } from '@muster/protocol';
import * as schemas from '@muster/protocol/schemas/limits-schemas';
import { writeContextOf } from '../http/write-context.ts';
import { snapshotGetOperation } from '../lists/list-handlers.ts';
import { readValidJson } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { projectInPath } from '../v1/read-request.ts';

export const limitsOperations = defineOperations({
  '/v1/limits': {
    GET: snapshotGetOperation(
      'Lists the limits of all projects that have any, and their usage.',
      renderAllLimits,
    ),
  },
  '/v1/limits/{project}': {
    PATCH: {
      summary:
        'Sets or changes the limits of a project, which also puts its units into the sandbox.',
      errors: ['conflict', 'no-authority', 'older-version', 'refused', 'store-full'],
      handle: async (exchange, context) => {
        const project = projectInPath(exchange);
        const request = await readValidJson(exchange, schemas.limitsRequest);
        if (context.access === undefined) {
          const message =
            'limits need a cluster that "musterctl init" has made: in this one, a unit could get around them through etcd or the API';
          throw new RequestError('no-authority', message);
        }
        await assertServerVersionsKnown(context, project, request);
        return setLimits(writeContextOf(exchange, context), project, request);
      },
    },
    DELETE: {
      summary: 'Removes the limits of a project that has no units and no deployers.',
      errors: ['conflict', 'in-use', 'not-found', 'refused', 'store-full'],
      handle: (exchange, context) => {
        const writer = writeContextOf(exchange, context);
        return removeLimits(writer, projectInPath(exchange), context.access?.registry);
      },
    },
  },
});

/**
 * Refuses to isolate a project while a server is absent. The check of versions sees only present
 * machines, and an older server would drop `connect` with its next change of these limits.
 */
async function assertServerVersionsKnown(
  { servers, units, self }: ControlContext,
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
  const message = `the server ${unknown.name} is down or has another version, and an older musterd would open ${project} again: bring it back with version ${self.version}, remove it with "musterctl machine forget", or say --force`;
  throw new RequestError('older-version', message);
}
