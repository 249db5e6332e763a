import type { IncomingMessage } from 'node:http';
import { NotFoundError } from '@muster/core';
import type { Clock, UnitLinter } from '@muster/core';
import type { UnitRequest, UnitResultBody } from '@muster/protocol';
import { noteUnits } from '../http/audit.ts';
import { sendJson } from '../http/exchange.ts';
import type { Exchange } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import { originOf } from '../http/origin.ts';
import { readJson } from '../http/request-body.ts';
import {
  readDestroyRequest,
  readUnitName,
  readUnitRequest,
  readUnitsRequest,
} from '../v1/read-request.ts';
import { writeWithWarnings } from './lint-units.ts';
import type { LiveStateOptions } from './live-states.ts';
import { destroyUnits, writeUnits } from './write-units.ts';

/** What the handlers below need to change units. */
interface UnitWriter extends LiveStateOptions {
  readonly linter?: UnitLinter;
  readonly self: LiveStateOptions['self'] & { readonly hostname: string };
  readonly clock: Clock;
}

export async function putUnit(exchange: Exchange, context: UnitWriter): Promise<void> {
  const { req, res, params } = exchange;
  const request = readUnitRequest(await readJson(exchange), readUnitName(params['name'] ?? ''));
  const [result] = await writeRequests([request], req, context);
  if (result === undefined || result.result === 'conflict') throw busy(request.name);
  sendJson(res, result.result === 'created' ? 201 : 200, result);
}

export async function postUnits(exchange: Exchange, context: UnitWriter): Promise<void> {
  const { req, res } = exchange;
  const requests = readUnitsRequest(await readJson(exchange));
  const results = await writeRequests(requests, req, context);
  sendJson(res, 200, { revision: highest(results), units: results });
}

function writeRequests(
  requests: readonly UnitRequest[],
  req: IncomingMessage,
  context: UnitWriter,
): Promise<readonly UnitResultBody[]> {
  const names = requests.map(({ name }) => name);
  noteUnits(req, names);
  const write = () =>
    writeUnits(context, requests, originOf(req, context.self.hostname, context.clock.now()));
  return writeWithWarnings(context, requests, write);
}

export async function postDestroy(exchange: Exchange, context: UnitWriter): Promise<void> {
  const { req, res } = exchange;
  const names = readDestroyRequest(await readJson(exchange));
  noteUnits(req, names);
  const results = await destroyUnits(
    context.units,
    names,
    originOf(req, context.self.hostname, context.clock.now()),
  );
  sendJson(res, 200, { revision: highest(results), units: results });
}

export async function deleteUnit(
  { req, res, params }: Exchange,
  context: UnitWriter,
): Promise<void> {
  const name = readUnitName(params['name'] ?? '');
  const [result] = await destroyUnits(
    context.units,
    [name],
    originOf(req, context.self.hostname, context.clock.now()),
  );
  if (result?.result === 'absent') throw new NotFoundError(`unit "${name}" does not exist`);
  if (result === undefined || result.result === 'conflict') throw busy(name);
  sendJson(res, 200, result);
}

function busy(name: string): HttpError {
  return new HttpError(409, 'conflict', `unit "${name}" is being changed by others, try again`);
}

function highest(results: readonly { readonly revision: number }[]): number {
  return results.reduce((max, { revision }) => Math.max(max, revision), 0);
}
