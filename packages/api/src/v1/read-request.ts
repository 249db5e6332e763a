import { matchesSchema } from '@muster/control/common/matches-schema';
import type { JournalQuery } from '@muster/core/interfaces/inspector';
import { unique } from '@muster/core/options/option-values';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { reservedNameProblem } from '@muster/core/unit-file/reserved-names';
import type { UnitsDryRunRequest, UnitWriteRequest, WaitRequest } from '@muster/protocol/bodies';
import { projectName } from '@muster/protocol/schemas/project-schemas';
import { journalQuery, incrementalListQuery } from '@muster/protocol/schemas/queries';
import { quoted } from '@muster/protocol/schemas/quoted';
import {
  destroyRequest,
  machineId,
  machineIdsRequest,
  metadataPatch,
  putUnitRequest,
  unitsDryRunRequest,
  unitName,
  unitsWriteRequest,
  waitRequest,
} from '@muster/protocol/schemas/requests';
import type { HttpExchange } from '../http/exchange.ts';
import { validateBody, validateQuery } from './check-body.ts';

/*
 * Each function reads a body, a query or a part of the path. It throws {InvalidInputError} with one
 * sentence that names the field.
 */

export function readUnitRequest(body: unknown, name: string): UnitWriteRequest {
  const { name: repeated = name, ...fields } = validateBody(putUnitRequest, body);
  if (repeated === name) return readUnit({ name, ...fields }, '');
  throw new InvalidInputError(
    `name in the URL "${name}" differs from name in the body ${quoted(repeated)}`,
  );
}

export function readUnitsRequest(body: unknown): readonly UnitWriteRequest[] {
  return readUnits(validateBody(unitsWriteRequest, body).units);
}

export function readPlanRequest(body: unknown): Required<UnitsDryRunRequest> {
  const { units, destroy = [] } = validateBody(unitsDryRunRequest, body);
  const requests = readUnits(units);
  refuseTwice([...requests.map(({ name }) => name), ...destroy]);
  return { units: requests, destroy };
}

export function readDestroyRequest(body: unknown): readonly string[] {
  const { names } = validateBody(destroyRequest, body);
  refuseTwice(names);
  return names;
}

export function readWaitRequest(body: unknown): Required<WaitRequest> {
  const { units, until, machines, afterRevision, rolling, timeoutMs } = validateBody(
    waitRequest,
    body,
  );
  if (machines != null && until !== 'launched') {
    throw new InvalidInputError('machines belongs to until "launched" only');
  }
  return {
    units: unique(units),
    until,
    machines: machines == null ? null : unique(machines),
    afterRevision: afterRevision ?? 0,
    rolling: rolling ?? null,
    timeoutMs: timeoutMs ?? null,
  };
}

/** Validates a patch of metadata. Returns a map, because an object could not hold `__proto__`. */
export function readMetadataPatch(body: unknown): ReadonlyMap<string, string | null> {
  return new Map(Object.entries(validateBody(metadataPatch, body)));
}

export function parseMachineIdsBody(body: unknown): readonly string[] {
  return unique(validateBody(machineIdsRequest, body).machines);
}

export function validateMachineId(id: string): string {
  return validateBody(machineId, id, `machine id ${quoted(id)}`);
}

export function isMachineId(id: string): boolean {
  return matchesSchema(machineId, id);
}

export function validateUnitName(name: string): string {
  return validateBody(unitName, name, 'unit name');
}

export function unitNameInPath({ params }: HttpExchange): string {
  return validateUnitName(params['name'] ?? '');
}

export function machineIdInPath({ params }: HttpExchange): string {
  return validateMachineId(params['id'] ?? '');
}

export function projectInPath({ params }: HttpExchange): string {
  return validateBody(projectName, params['project'], 'the name of a project');
}

export function readJournalQuery(query: URLSearchParams): JournalQuery {
  const { lines = '10', follow, since, output, ...limits } = validateQuery(journalQuery, query);
  return {
    lines: lines === 'all' ? null : Number(lines),
    follow: follow === 'true',
    since: since ?? null,
    ...limits,
    output: output ?? 'short',
  };
}

/** Reads a revision from the query of a URL. Returns 0 if the parameter is absent. */
export function readRevisionQuery(
  query: URLSearchParams,
  name: 'afterRevision' | 'newerThan' | 'since',
): number {
  const text = query.get(name) ?? '0';
  const value = /^\d{1,16}$/.test(text) ? Number(text) : text;
  return validateBody(incrementalListQuery.properties[name], value, name);
}

function readUnits(units: readonly UnitWriteRequest[]): readonly UnitWriteRequest[] {
  const requests = units.map((unit, i) => readUnit(unit, `units[${i}].`));
  refuseTwice(requests.map(({ name }) => name));
  return requests;
}

/** @param path - the prefix for the names of fields in error messages */
function readUnit(unit: UnitWriteRequest, path: string): UnitWriteRequest {
  const { name, restart = false, desiredState, startFailed, stop } = unit;
  const reserved = reservedNameProblem(name);
  if (reserved !== null) throw new InvalidInputError(`${path}name "${name}": ${reserved}`);
  if (restart !== false && desiredState !== undefined && desiredState !== 'launched') {
    throw new InvalidInputError(
      `${path}restart launches the unit and contradicts ${path}desiredState "${desiredState}"`,
    );
  }
  if (startFailed === true && desiredState !== 'launched') {
    throw new InvalidInputError(
      `${path}startFailed belongs to ${path}desiredState "launched" only`,
    );
  }
  if (stop === true && desiredState !== 'loaded') {
    throw new InvalidInputError(`${path}stop belongs to ${path}desiredState "loaded" only`);
  }
  if (typeof restart === 'boolean') return unit;
  return { ...unit, restart: { machines: unique(restart.machines) } };
}

function refuseTwice(names: readonly string[]): void {
  const seen = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) throw new InvalidInputError(`unit "${name}" is named twice`);
    seen.add(name);
  }
}
