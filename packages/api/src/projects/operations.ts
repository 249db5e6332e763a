import type { ControlContext } from '@muster/control/common/context';
import {
  applyProject,
  currentSnapshot,
  isAllowedDuringHold,
  planProject,
} from '@muster/control/projects/apply-project';
import {
  renderAttempts,
  renderProjects,
  renderRevisions,
  renderRollout,
} from '@muster/control/projects/render-projects';
import { recordAttempt, renderAttemptLog } from '@muster/control/projects/write-attempt';
import { recordProjectSource, removeProjectSource } from '@muster/control/projects/write-source';
import { withSystemdWarnings } from '@muster/control/units/lint-units';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { attemptRequest } from '@muster/protocol/schemas/attempt-schemas';
import * as schemas from '@muster/protocol/schemas/project-schemas';
import { projectApplyQuery } from '@muster/protocol/schemas/queries';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { applyContextOf } from '../http/write-context.ts';
import { snapshotGetOperation } from '../lists/list-handlers.ts';
import { readValidJson, validateQuery } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { projectInPath } from '../v1/read-request.ts';

const planErrors = [
  'content-missing',
  'not-found',
  'refused',
  'stale-plan',
  'template',
  'unit-file',
  'unit-file-syntax',
] as const;

export const projectOperations = defineOperations({
  '/v1/projects': {
    GET: snapshotGetOperation(
      'Lists the projects and the state of their rollouts.',
      (snapshot, _, { explainer }) => renderProjects(snapshot, explainer),
    ),
  },
  '/v1/projects/{project}': {
    GET: snapshotGetOperation(
      'Returns the rollout of the current revision, unit by unit.',
      (snapshot, exchange, { explainer }) =>
        renderRollout(snapshot, explainer, projectInPath(exchange)),
      ['not-found'],
    ),
  },
  '/v1/projects/{project}/plan': {
    POST: {
      isReadOnly: true,
      deployers: 'revision',
      summary: 'Returns what an apply would do. Nothing is written.',
      query: projectApplyQuery,
      errors: planErrors,
      handle: async (exchange, context) => {
        const [writer, name, request] = await readApplyRequest(exchange, context);
        return planProject(writer, name, request, (files, bare) =>
          withSystemdWarnings(context, files, bare),
        );
      },
    },
  },
  '/v1/projects/{project}/redacted-plan': {
    POST: {
      isReadOnly: true,
      roles: ['reader'],
      summary: 'Returns the plan for `units` without values. Nothing is written.',
      query: projectApplyQuery,
      errors: planErrors,
      handle: async (exchange, context) => {
        const [writer, name, request] = await readApplyRequest(exchange, context);
        // The refusals of an undo would quote stored files.
        if (request.units === undefined) throw new InvalidInputError('body must have units');
        return planProject({ ...writer, isReader: true }, name, request);
      },
    },
  },
  '/v1/projects/{project}/attempt': {
    GET: snapshotGetOperation(
      'Says what has become of the latest commit that a sync has found, if there is one.',
      (snapshot, exchange, { explainer }) => {
        const name = projectInPath(exchange);
        const attempt = renderAttempts(snapshot, explainer).find(({ project }) => project === name);
        return { revision: snapshot.revision, ...(attempt && { attempt }) };
      },
    ),
    PUT: {
      deployers: 'project',
      summary: 'Records a step of a sync, if a timer of the cluster starts it.',
      errors: ['conflict', 'store-full'],
      handle: async (exchange, context) => {
        const request = await readValidJson(exchange, attemptRequest);
        const { caller, budget } = exchange;
        return recordAttempt({ ...context, budget }, projectInPath(exchange), request, {
          isDeployer: caller.role === 'deployer',
          isDeployerLogin: caller.certificate?.roles.includes('deployer') === true,
        });
      },
    },
  },
  '/v1/projects/{project}/attempt/log': {
    GET: {
      deployers: 'project',
      summary: 'Returns the output of the build of that commit, and the error of its sync.',
      errors: ['not-found'],
      handle: async (exchange, context) => {
        const name = projectInPath(exchange);
        const snapshot = await currentSnapshot(context, name);
        return renderAttemptLog(snapshot, name, exchange.caller.role === 'deployer');
      },
    },
  },
  '/v1/projects/{project}/source': {
    PUT: {
      deployers: 'project',
      summary: 'Records what a project follows, if a timer of the cluster starts the sync.',
      errors: ['conflict', 'not-found', 'refused', 'store-full'],
      handle: async (exchange, context) => {
        const request = await readValidJson(exchange, schemas.projectSourceRequest);
        const isDeployerLogin = exchange.caller.certificate?.roles.includes('deployer');
        return recordProjectSource(context, projectInPath(exchange), request, isDeployerLogin);
      },
    },
    DELETE: {
      summary: 'Clears what a project follows, until a timer syncs it again.',
      errors: ['conflict', 'not-found', 'store-full'],
      handle: (exchange, context) => removeProjectSource(context, projectInPath(exchange)),
    },
  },
  '/v1/projects/{project}/revisions': {
    GET: snapshotGetOperation(
      'Lists the stored revisions of a project.',
      (snapshot, exchange, { explainer }) =>
        renderRevisions(snapshot, explainer, projectInPath(exchange)),
      ['not-found'],
    ),
    POST: {
      deployers: 'revision',
      summary:
        'Applies a new revision, which the leader rolls out (202). 200 means that nothing differs.',
      query: projectApplyQuery,
      errors: [
        ...planErrors,
        'conflict',
        'files-few-copies',
        'files-no-space',
        'machine-unreachable',
        'no-keeper',
        'restore-held',
        'store-full',
        'tree-missing',
      ],
      handle: async (exchange, context) => {
        const [writer, name, request] = await readApplyRequest(exchange, context);
        if (!isAllowedDuringHold(request)) await writer.units.restores.assertNotHeld();
        const body = await applyProject(writer, name, request);
        return sendJson(exchange.res, body.hasChanges ? 202 : 200, body);
      },
    },
  },
});

async function readApplyRequest(exchange: HttpExchange, context: ControlContext) {
  const body = await readValidJson(exchange, schemas.projectApplyRequest);
  const query = validateQuery(projectApplyQuery, exchange.query);
  const overlays = query.overlays?.split('/') ?? [];
  const request = { ...body, ...(query.defaults === 'true' && { defaults: { overlays } }) };
  return [applyContextOf(exchange, context), projectInPath(exchange), request] as const;
}
