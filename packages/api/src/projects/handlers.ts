import { projectApplyRequest } from '@muster/protocol/schemas/project-schemas';
import { storeMergedAssets } from '../files/merge-assets.ts';
import type { AssetMerge } from '../files/merge-assets.ts';
import { writeContextOf } from '../http/context.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import type { HandlersOf } from '../http/router.ts';
import { snapshotGetHandler } from '../lists/list-handlers.ts';
import { withSystemdWarnings } from '../units/lint-units.ts';
import { readValidJson } from '../v1/check-body.ts';
import { projectInPath } from '../v1/read-request.ts';
import { applyProject, isAllowedDuringHold, planProject } from './apply-project.ts';
import type { projectOperations } from './operations.ts';
import { renderProjects, renderRevisions, renderRollout } from './render-projects.ts';

export function projectHandlers(context: ApiContext): HandlersOf<typeof projectOperations> {
  const { explainer } = context;
  const read = async (exchange: HttpExchange): Promise<Parameters<typeof applyProject>> => {
    const request = await readValidJson(exchange, projectApplyRequest);
    const mergeAssets = (merges: readonly AssetMerge[]) =>
      storeMergedAssets({ ...context, signal: exchange.signal }, merges, exchange.budget);
    const writer = { ...writeContextOf(exchange, context), budget: exchange.budget, mergeAssets };
    return [writer, projectInPath(exchange), request];
  };
  return {
    '/v1/projects': {
      GET: snapshotGetHandler(context, (snapshot) => renderProjects(snapshot, explainer)),
    },
    '/v1/projects/{project}': {
      GET: snapshotGetHandler(context, (snapshot, exchange) =>
        renderRollout(snapshot, explainer, projectInPath(exchange)),
      ),
    },
    '/v1/projects/{project}/plan': {
      POST: async (exchange) => {
        const [writer, name, request] = await read(exchange);
        const plan = await planProject(writer, name, request, (files, bare) =>
          withSystemdWarnings(context, files, bare),
        );
        sendJson(exchange.res, 200, plan);
      },
    },
    '/v1/projects/{project}/revisions': {
      GET: snapshotGetHandler(context, (snapshot, exchange) =>
        renderRevisions(snapshot, explainer, projectInPath(exchange)),
      ),
      POST: async (exchange) => {
        const [writer, name, request] = await read(exchange);
        if (!isAllowedDuringHold(request)) await writer.units.restores.assertNotHeld();
        const body = await applyProject(writer, name, request);
        sendJson(exchange.res, body.hasChanges ? 202 : 200, body);
      },
    },
  };
}
