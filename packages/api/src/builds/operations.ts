import { drivenBuildsOf } from '@muster/control/builds/driven-builds';
import { loadBuilder, readBuildLimits } from '@muster/control/builds/load-builder';
import { cancelBuilds, followBuild } from '@muster/control/builds/reach-driver';
import type { ControlContext } from '@muster/control/common/context';
import type { BuildCaller, BuildLine } from '@muster/protocol/bodies';
import * as schemas from '@muster/protocol/schemas/build-schemas';
import { addAuditFields } from '../http/audit.ts';
import { jsonLines, sendStream } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { writeContextOf } from '../http/write-context.ts';
import { readValidJson, validateQuery } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { projectInPath } from '../v1/read-request.ts';

/** Returns the identity with which this or another server works for the sender of a request. */
export function buildCallerOf(exchange: HttpExchange, context: ControlContext): BuildCaller {
  const { name, certificate, project, pool } = exchange.caller;
  const { by } = writeContextOf(exchange, context).origin;
  const generation = certificate?.generation ?? null;
  return { name, by, generation, deployerOf: pool ?? project ?? null };
}

/** Limits the command in an audit line, because journald splits long lines. */
const maxAuditedLength = 8000;

function sendLines(exchange: HttpExchange, lines: AsyncIterable<BuildLine>): Promise<void> {
  async function* pieces(): AsyncGenerator<Uint8Array> {
    for await (const line of lines) {
      if (line.type === 'started') addAuditFields(exchange.req, { build: line.build });
      yield jsonLines([line]);
    }
  }
  const head = { status: 200, contentType: 'application/x-ndjson', follow: true };
  return sendStream(exchange, pieces(), head);
}

export const buildOperations = defineOperations({
  '/v1/projects/{project}/builds': {
    POST: {
      deployers: 'project',
      summary: 'Starts a build, or attaches to the same one, and follows its log.',
      description:
        'A server drives the build and stores its outputs, with the identity and limits of the caller. Each line of the response is one JSON object. The last is `done`, `failed` or `error`. If the response ends earlier, which it does after 90 s, repeat the request with `resume`. The build goes on without a connection.',
      handle: async (exchange, context) => {
        const project = projectInPath(exchange);
        const request = await readValidJson(exchange, schemas.buildRequest);
        addAuditFields(exchange.req, { command: request.job.command.slice(0, maxAuditedLength) });
        const local = { project, caller: buildCallerOf(exchange, context), request };
        await sendLines(exchange, followBuild(context, local, exchange.signal));
      },
    },
    DELETE: {
      deployers: 'project',
      summary: 'Cancels the builds of a project, or that of `follower` unless others follow it.',
      description: "A deployer cannot cancel an admin's build.",
      query: schemas.cancelBuildsQuery,
      handle: (exchange, context) => {
        const query = validateQuery(schemas.cancelBuildsQuery, exchange.query);
        const follower = query.follower === undefined ? {} : { follower: query.follower };
        const local = {
          project: projectInPath(exchange),
          caller: buildCallerOf(exchange, context),
        };
        return cancelBuilds(context, { ...local, ...follower });
      },
    },
  },
  '/v1/local/builds': {
    POST: {
      roles: ['server'],
      summary: 'Drives a build on this server, for a caller that another server has checked.',
      handle: async (exchange, context) => {
        const local = await readValidJson(exchange, schemas.localBuildRequest);
        addAuditFields(exchange.req, { for: local.caller.name });
        await sendLines(exchange, drivenBuildsOf(context).follow(local, exchange.signal));
      },
    },
  },
  '/v1/local/builds/cancel': {
    POST: {
      roles: ['server'],
      summary: 'Cancels builds on this server, for a caller that another server has checked.',
      handle: async (exchange, context) => {
        const local = await readValidJson(exchange, schemas.localCancelRequest);
        addAuditFields(exchange.req, { for: local.caller.name });
        return { canceled: await drivenBuildsOf(context).cancel(local), unreachable: [] };
      },
    },
  },
  '/v1/projects/{project}/build-limits': {
    GET: {
      deployers: 'project',
      summary: 'Returns where a sandboxed project may build, and with how much memory.',
      errors: ['not-found'],
      handle: (exchange, { units }) => readBuildLimits(units, projectInPath(exchange)),
    },
  },
  '/v1/projects/{project}/builders': {
    POST: {
      deployers: 'project',
      summary: 'Loads a unit in whose sandbox a sandboxed project can run its build.',
      description:
        'Wait until the unit is loaded, start a run of it, and destroy it. Otherwise the leader destroys it after about a minute.',
      errors: ['conflict', 'not-found', 'refused', 'restore-held', 'store-full'],
      handle: async (exchange, context) => {
        const request = await readValidJson(exchange, schemas.builderRequest);
        const { origin } = writeContextOf(exchange, context);
        const writer = { ...context, origin, budget: exchange.budget };
        return loadBuilder(writer, projectInPath(exchange), request);
      },
    },
  },
});
