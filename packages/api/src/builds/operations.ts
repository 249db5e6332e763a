import { loadBuilder, readBuildLimits } from '@muster/control/builds/load-builder';
import type { ControlContext } from '@muster/control/common/context';
import type { BuildCaller } from '@muster/protocol';
import { builderRequest } from '@muster/protocol/schemas/build-schemas';
import type { HttpExchange } from '../http/exchange.ts';
import { writeContextOf } from '../http/write-context.ts';
import { readValidJson } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { projectInPath } from '../v1/read-request.ts';

/** Returns the identity with which this or another server works for the sender of a request. */
export function buildCallerOf(exchange: HttpExchange, context: ControlContext): BuildCaller {
  const { name, certificate, project, pool } = exchange.caller;
  const { by } = writeContextOf(exchange, context).origin;
  const generation = certificate?.generation ?? null;
  return { name, by, generation, deployerOf: pool ?? project ?? null };
}

export const buildOperations = defineOperations({
  '/v1/projects/{project}/build-limits': {
    GET: {
      deployers: 'project',
      summary: 'Returns where a project with limits may build, and with how much memory.',
      errors: ['not-found', 'older-version'],
      handle: (exchange, { units }) => readBuildLimits(units, projectInPath(exchange)),
    },
  },
  '/v1/projects/{project}/builders': {
    POST: {
      deployers: 'project',
      summary: 'Loads a unit in whose sandbox a project with limits can run its build.',
      description:
        'Wait until the unit is loaded, start a run of it, and destroy it. Otherwise the leader destroys it after about a minute.',
      errors: ['conflict', 'not-found', 'older-version', 'refused', 'restore-held', 'store-full'],
      handle: async (exchange, context) => {
        const request = await readValidJson(exchange, builderRequest);
        const { origin } = writeContextOf(exchange, context);
        const writer = { ...context, origin, budget: exchange.budget };
        return loadBuilder(writer, projectInPath(exchange), request);
      },
    },
  },
});
