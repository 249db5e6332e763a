import { budgetBytesForUnits } from '@muster/control/access/hourly-budgets';
import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { renderStates, renderUnitDetail, renderUnits } from '@muster/control/render/render';
import { destroyUnits } from '@muster/control/units/destroy-units';
import { waitByDirectPolling } from '@muster/control/units/direct-polling';
import { explainUnit, planUnits } from '@muster/control/units/explain-units';
import { restoreHoldField } from '@muster/control/units/held-requests';
import { writeAndLintUnits } from '@muster/control/units/lint-units';
import { waitForUnits } from '@muster/control/units/wait';
import { writeUnits } from '@muster/control/units/write-units';
import { NotFoundError } from '@muster/core/runtime/errors';
import type {
  UnitStatesBody,
  UnitWriteRequest,
  UnitWriteResultBody,
  UnitsBody,
  WaitProgressLine,
} from '@muster/protocol/bodies';
import { listRowKeyFunctions } from '@muster/protocol/list-changes';
import { incrementalListQuery } from '@muster/protocol/schemas/queries';
import { addAuditUnits } from '../http/audit.ts';
import { sendJson, jsonLines } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { readJson } from '../http/request-body.ts';
import { writeContextOf } from '../http/write-context.ts';
import { incrementalListHandler, snapshotRead } from '../lists/list-handlers.ts';
import { etcdOutageField, snapshotForRequest } from '../lists/list-snapshot.ts';
import { defineOperations } from '../v1/define-operations.ts';
import {
  readDestroyRequest,
  readPlanRequest,
  readUnitRequest,
  readUnitsRequest,
  readWaitRequest,
  unitNameInPath,
} from '../v1/read-request.ts';

const unitErrors = [
  'confined',
  'change-failed',
  'conflict',
  'content-missing',
  'kept',
  'not-found',
  'not-launched',
  'not-on-machine',
  'other-content',
  'refused',
  'store-full',
  'template',
  'unit-file',
  'unit-file-syntax',
] as const;

export const unitOperations = defineOperations({
  '/v1/units': {
    GET: {
      roles: ['reader'],
      summary: 'Lists all units.',
      query: incrementalListQuery,
      handle: incrementalListHandler('units', listRowKeyFunctions.units, (s): UnitsBody => ({
        revision: s.revision,
        units: renderUnits(s),
      })),
    },
    POST: {
      deployers: 'unit-states',
      summary: 'Creates or changes units. If one is refused, nothing is stored.',
      errors: [...unitErrors, 'restore-held'],
      handle: async (exchange, context) => {
        const requests = readUnitsRequest(await readJson(exchange));
        return batchResponse(context, await writeRequests(requests, exchange, context));
      },
    },
  },
  '/v1/units/destroy': {
    POST: {
      deployers: 'unit-names',
      summary: 'Destroys units. Unknown names are not an error.',
      errors: ['restore-held'],
      handle: async (exchange, context) => {
        const names = readDestroyRequest(await readJson(exchange));
        addAuditUnits(exchange.req, names);
        const { units, origin } = writeContextOf(exchange, context);
        return batchResponse(context, await destroyUnits(units, names, origin));
      },
    },
  },
  '/v1/units/{name}': {
    GET: {
      deployers: 'unit',
      summary: 'Returns a unit with its file, assignments and states.',
      errors: ['not-found'],
      handle: async (exchange, { units }) => {
        const name = unitNameInPath(exchange);
        const detail = await units.detail(name);
        if (detail === null) throw new NotFoundError(`unit "${name}" does not exist`);
        // The detail has only the states of the machines that the unit is assigned to.
        const kept = (await units.restores.kept([name])).get(name) ?? [];
        const assigned = new Set(detail.assignments.map(({ machine }) => machine));
        const states = [...detail.states, ...kept.filter(({ machine }) => !assigned.has(machine))];
        return renderUnitDetail({ ...detail, states });
      },
    },
    PUT: {
      summary: 'Creates (201) or changes a unit.',
      errors: [...unitErrors, 'restore-held'],
      handle: async (exchange, context) => {
        const request = readUnitRequest(await readJson(exchange), unitNameInPath(exchange));
        const [result] = await writeRequests([request], exchange, context);
        if (result === undefined || result.result === 'conflict') throw busy(request.name);
        return sendJson(exchange.res, result.result === 'created' ? 201 : 200, result);
      },
    },
    DELETE: {
      deployers: 'unit',
      summary: 'Destroys a unit.',
      errors: ['conflict', 'not-found', 'restore-held'],
      handle: async (exchange, context) => {
        const name = unitNameInPath(exchange);
        const { units, origin } = writeContextOf(exchange, context);
        const [result] = await destroyUnits(units, [name], origin);
        if (result?.result === 'absent') throw new NotFoundError(`unit "${name}" does not exist`);
        if (result === undefined || result.result === 'conflict') throw busy(name);
        return result;
      },
    },
  },
  '/v1/units/{name}/explanation': {
    GET: {
      ...snapshotRead,
      summary: 'Explains why a unit is on its machines, or on none.',
      errors: ['not-found'],
      handle: async (exchange, context) => {
        const name = unitNameInPath(exchange);
        const snapshot = await snapshotForRequest(exchange, context);
        const explanation = explainUnit(context.explainer, snapshot, name);
        return { ...explanation, ...(await etcdOutageField(context)) };
      },
    },
  },
  '/v1/states': {
    GET: {
      roles: ['reader'],
      summary: 'Lists the state of every instance, and the pending units.',
      query: incrementalListQuery,
      handle: incrementalListHandler(
        'states',
        listRowKeyFunctions.states,
        (s, { explainer }): UnitStatesBody => {
          const pending = explainer.pending(s);
          return { revision: s.revision, states: renderStates(s), pending };
        },
      ),
    },
  },
  '/v1/plan': {
    POST: {
      isReadOnly: true,
      summary: 'Returns what `POST /v1/units` would do. Nothing is written.',
      errors: unitErrors,
      handle: async (exchange, context) => {
        const request = readPlanRequest(await readJson(exchange));
        return planUnits(writeContextOf(exchange, context), request);
      },
    },
  },
  '/v1/wait': {
    POST: {
      roles: ['reader'],
      isReadOnly: true,
      summary: 'Waits until units have reached a state.',
      description:
        'Each line of the response is one JSON object. The last is `end`, or `error` if the wait was interrupted; an outage of etcd does not end it. A unit is launched when it is active and passes its health check, or has finished successfully, on all its machines. Send `rolling: true` if a write result had `isRolling`, or else `rolling: false` if one had `failedChange`.',
      handle: postWait,
    },
  },
});

async function writeRequests(
  requests: readonly UnitWriteRequest[],
  exchange: HttpExchange,
  context: ControlContext,
): Promise<readonly UnitWriteResultBody[]> {
  const names = requests.map(({ name }) => name);
  addAuditUnits(exchange.req, names);
  if (exchange.budget !== undefined) {
    const { units, files } = (await context.units.cluster()).snapshot();
    // The unit files count against the budget, because each write of a unit stores its file again.
    const texts = new Set(names.map((name) => files.get(units.get(name)?.hash ?? '') ?? ''));
    exchange.budget.spend('etcd', budgetBytesForUnits(names.length, texts));
  }
  const write = () => writeUnits(context, requests, writeContextOf(exchange, context).origin);
  return writeAndLintUnits(context, requests, write);
}

function busy(name: string): RequestError {
  return new RequestError('conflict', `unit "${name}" is being changed by others, try again`);
}

async function batchResponse<Result extends { revision: number }>(
  { units }: ControlContext,
  results: readonly Result[],
) {
  const revision = results.reduce((max, result) => Math.max(max, result.revision), 0);
  return { revision, units: results, ...(await restoreHoldField(units)) };
}

const headers = { 'Content-Type': 'application/x-ndjson' };

async function postWait(exchange: HttpExchange, context: ControlContext): Promise<void> {
  const { res, signal } = exchange;
  const { units, explainer, clock } = context;
  const request = readWaitRequest(await readJson(exchange));
  const opening = units.cluster();
  const early = await waitByDirectPolling(context, request, opening);
  if (early !== null) {
    res.writeHead(200, headers).end(jsonLines(early));
    return;
  }
  const view = await opening;
  // Throws when there is no snapshot. Once the response has begun, no error status can be sent.
  view.snapshot();
  res.writeHead(200, headers);
  res.flushHeaders();
  const send = (lines: readonly WaitProgressLine[]): void => {
    // Drop progress lines for a client that does not read, or they would fill the memory.
    const isIdle = lines[0]?.type === 'waiting' && res.writableNeedDrain;
    if (!signal.aborted && !isIdle) res.write(jsonLines(lines));
  };
  await waitForUnits({ view, explainer, clock, request, send, signal });
  res.end();
}
