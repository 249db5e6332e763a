import type { ControlContext } from '@muster/control/common/context';
import { redoUndoneRevision } from '@muster/control/projects/redo-revision';
import { retryAttempt } from '@muster/control/projects/write-attempt';
import { renderFailedChanges } from '@muster/control/rolling-updates/change-notes';
import type { ChangeRetryTarget } from '@muster/control/rolling-updates/plan-retry';
import { retryFailedChange } from '@muster/control/rolling-updates/retry-change';
import { fallbackOnError, NotFoundError } from '@muster/core/runtime/errors';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { applyContextOf, writeContextOf } from '../http/write-context.ts';
import { snapshotGetOperation } from '../lists/list-handlers.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { projectInPath, unitNameInPath } from '../v1/read-request.ts';

const retryErrors = ['conflict', 'content-missing', 'not-found'] as const;

export const failedChangeOperations = defineOperations({
  '/v1/failed-changes': {
    GET: snapshotGetOperation(
      'Lists the rolling updates that a failure has stopped.',
      renderFailedChanges,
    ),
  },
  '/v1/units/{name}/retry': {
    POST: {
      changesUnits: true,
      deployers: 'unit',
      summary: 'Retries the failed update of a unit or template (202), if there is one.',
      errors: retryErrors,
      handle: (exchange, context) => retry(exchange, context, { unit: unitNameInPath(exchange) }),
    },
  },
  '/v1/projects/{project}/retry': {
    POST: {
      changesUnits: true,
      deployers: 'project',
      summary:
        'Retries what has failed in the rollout of a project, its failed or held commit, or the revision that the leader has just rolled back (202), if there is any.',
      errors: [...retryErrors, 'refused', 'stale-plan', 'store-full'],
      handle: retryProject,
    },
  },
});

async function retry(exchange: HttpExchange, context: ControlContext, target: ChangeRetryTarget) {
  const body = await retryFailedChange(writeContextOf(exchange, context), target);
  return sendJson(exchange.res, body.result === 'begun' ? 202 : 200, body);
}

async function retryProject(exchange: HttpExchange, context: ControlContext) {
  const project = projectInPath(exchange);
  const sync = await retryAttempt(context, project);
  if (sync === null) return redoOrRetry(exchange, context, project);
  // The project does not exist if its first commit has failed.
  const rollout = await retryFailedChange(writeContextOf(exchange, context), { project }).catch(
    fallbackOnError(NotFoundError, null),
  );
  const rest = rollout?.result === 'begun' ? rollout : { units: [], runAgain: [] };
  return sendJson(exchange.res, 202, { ...sync, ...rest, result: 'begun' as const });
}

async function redoOrRetry(exchange: HttpExchange, context: ControlContext, project: string) {
  const redone = await redoUndoneRevision(applyContextOf(exchange, context), project);
  if (redone === null) return retry(exchange, context, { project });
  const { revision, number } = redone;
  const body = { revision, result: 'begun' as const, number, units: [], runAgain: [] };
  return sendJson(exchange.res, 202, body);
}
