import { NotFoundError } from '@muster/core';
import { listRowKeyFunctions } from '@muster/protocol';
import type {
  UnitStatesBody,
  UnitWriteRequest,
  UnitWriteResultBody,
  UnitsBody,
  WaitProgressLine,
} from '@muster/protocol';
import { budgetBytesForUnits } from '../access/hourly-budgets.ts';
import { addAuditUnits } from '../http/audit.ts';
import { writeContextOf } from '../http/context.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import { readJson } from '../http/request-body.ts';
import type { HandlersOf } from '../http/router.ts';
import { incrementalListHandler } from '../lists/list-handlers.ts';
import { renderStates, renderUnitDetail, renderUnits } from '../render/render.ts';
import {
  readDestroyRequest,
  readUnitRequest,
  readUnitsRequest,
  readWaitRequest,
  unitNameInPath,
} from '../v1/read-request.ts';
import { destroyUnits } from './destroy-units.ts';
import { waitByDirectPolling } from './direct-polling.ts';
import { serveExplanation, serveUnitsDryRun } from './explain-units.ts';
import { restoreHoldField } from './held-requests.ts';
import { writeAndLintUnits } from './lint-units.ts';
import type { unitOperations } from './operations.ts';
import { waitForUnits } from './wait.ts';
import { writeUnits } from './write-units.ts';

export function unitHandlers(context: ApiContext): HandlersOf<typeof unitOperations> {
  return {
    '/v1/units': {
      GET: incrementalListHandler(context, 'units', listRowKeyFunctions.units, (s): UnitsBody => {
        return { revision: s.revision, units: renderUnits(s) };
      }),
      POST: (exchange) => postUnits(exchange, context),
    },
    '/v1/units/destroy': { POST: (exchange) => postDestroy(exchange, context) },
    '/v1/units/{name}': {
      GET: (exchange) => getUnit(exchange, context),
      PUT: (exchange) => putUnit(exchange, context),
      DELETE: (exchange) => deleteUnit(exchange, context),
    },
    '/v1/units/{name}/explanation': { GET: (exchange) => serveExplanation(exchange, context) },
    '/v1/states': {
      GET: incrementalListHandler(
        context,
        'states',
        listRowKeyFunctions.states,
        (s): UnitStatesBody => {
          const pending = context.explainer.pending(s);
          return { revision: s.revision, states: renderStates(s), pending };
        },
      ),
    },
    '/v1/plan': { POST: (exchange) => serveUnitsDryRun(exchange, context) },
    '/v1/wait': { POST: (exchange) => postWait(exchange, context) },
  };
}

async function getUnit(exchange: HttpExchange, { units }: ApiContext): Promise<void> {
  const name = unitNameInPath(exchange);
  const detail = await units.detail(name);
  if (detail === null) throw new NotFoundError(`unit "${name}" does not exist`);
  // The detail has only the states of the machines that the unit is assigned to.
  const kept = (await units.restores.kept([name])).get(name) ?? [];
  const assigned = new Set(detail.assignments.map(({ machine }) => machine));
  const states = [...detail.states, ...kept.filter(({ machine }) => !assigned.has(machine))];
  sendJson(exchange.res, 200, renderUnitDetail({ ...detail, states }));
}

async function putUnit(exchange: HttpExchange, context: ApiContext): Promise<void> {
  const request = readUnitRequest(await readJson(exchange), unitNameInPath(exchange));
  const [result] = await writeRequests([request], exchange, context);
  if (result === undefined || result.result === 'conflict') throw busy(request.name);
  sendJson(exchange.res, result.result === 'created' ? 201 : 200, result);
}

async function postUnits(exchange: HttpExchange, context: ApiContext): Promise<void> {
  const requests = readUnitsRequest(await readJson(exchange));
  const results = await writeRequests(requests, exchange, context);
  const mark = await restoreHoldField(context.units);
  sendJson(exchange.res, 200, { revision: highest(results), units: results, ...mark });
}

async function writeRequests(
  requests: readonly UnitWriteRequest[],
  exchange: HttpExchange,
  context: ApiContext,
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

async function postDestroy(exchange: HttpExchange, context: ApiContext): Promise<void> {
  const names = readDestroyRequest(await readJson(exchange));
  addAuditUnits(exchange.req, names);
  const { units, origin } = writeContextOf(exchange, context);
  const results = await destroyUnits(units, names, origin);
  const mark = await restoreHoldField(context.units);
  sendJson(exchange.res, 200, { revision: highest(results), units: results, ...mark });
}

async function deleteUnit(exchange: HttpExchange, context: ApiContext): Promise<void> {
  const name = unitNameInPath(exchange);
  const { units, origin } = writeContextOf(exchange, context);
  const [result] = await destroyUnits(units, [name], origin);
  if (result?.result === 'absent') throw new NotFoundError(`unit "${name}" does not exist`);
  if (result === undefined || result.result === 'conflict') throw busy(name);
  sendJson(exchange.res, 200, result);
}

function busy(name: string): HttpError {
  return new HttpError(409, 'conflict', `unit "${name}" is being changed by others, try again`);
}

function highest(results: readonly { readonly revision: number }[]): number {
  return results.reduce((max, { revision }) => Math.max(max, revision), 0);
}

const headers = { 'Content-Type': 'application/x-ndjson' };

async function postWait(exchange: HttpExchange, context: ApiContext): Promise<void> {
  const { res, signal } = exchange;
  const { units, explainer, clock } = context;
  const request = readWaitRequest(await readJson(exchange));
  const opening = units.cluster();
  const early = await waitByDirectPolling(context, request, opening);
  if (early !== null) {
    res.writeHead(200, headers).end(asText(early));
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
    if (!signal.aborted && !isIdle) res.write(asText(lines));
  };
  await waitForUnits({ view, explainer, clock, request, send, signal });
  res.end();
}

function asText(lines: readonly WaitProgressLine[]): string {
  return lines.map((line) => `${JSON.stringify(line)}\n`).join('');
}
