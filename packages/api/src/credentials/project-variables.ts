import {
  ConflictError,
  fallbackOnError,
  InvalidInputError,
  maxCredentialBytes,
  maxProjectVariables,
  mergeVariables,
  NotFoundError,
  pointsToLocalMachine,
  templateVariables,
  variableNamesIn,
  variableNeedsQuotes,
  variableProblem,
  variablesSecretOf,
} from '@muster/core';
import type { VariablesBody, VariablesPatch, VariablesWrittenBody } from '@muster/protocol';
import * as schemas from '@muster/protocol/schemas/variable-schemas';
import { writeContextOf } from '../http/context.ts';
import type { ApiContext } from '../http/context.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import { serversOnlyMessage } from '../http/permission.ts';
import { retryOnConflict } from '../http/retry.ts';
import { readSecretBody } from '../v1/check-body.ts';
import type { OperationsByPath } from '../v1/openapi.ts';
import { projectInPath } from '../v1/read-request.ts';
import {
  composeVariablesMessage,
  storedVariableUse,
  variableWarnings,
} from './variable-warnings.ts';
import type { VariableUse } from './variable-warnings.ts';
import { OutdatedValueError, setCredential, setCredentialAsDeployer } from './write-credential.ts';

/** One writer wins in each round, so at least this many concurrent changes all succeed. */
const maxAttempts = 20;

export const variableOperations: OperationsByPath = {
  '/v1/projects/{project}/variables': {
    GET: {
      deployers: 'project',
      summary: 'Lists the names of the variables in the secret `PROJECT-env`.',
      responses: { 200: schemas.variablesResponse },
      errors: ['conflict', 'not-found'],
      handle: listVariables,
    },
    PATCH: {
      deployers: 'project',
      summary: 'Merges variables into the secret `PROJECT-env`, also before the project exists.',
      body: schemas.variablesPatchRequest,
      responses: { 200: schemas.variablesWrittenResponse },
      errors: ['conflict', 'not-found', 'older-version', 'refused', 'restore-held', 'store-full'],
      handle: async (exchange, context) => {
        const patch = await readPatch(exchange);
        const attempt = () =>
          changeVariables(exchange, context, patch).catch(
            fallbackOnError(OutdatedValueError, null),
          );
        const written = await retryOnConflict(attempt, maxAttempts);
        if (written !== null) return written;
        throw new ConflictError('the variables are being changed by others, try again');
      },
    },
  },
};

async function listVariables(
  exchange: HttpExchange,
  { units, access }: ApiContext,
): Promise<VariablesBody> {
  if (access?.role === 'worker') throw new HttpError(403, 'forbidden', serversOnlyMessage);
  const project = projectInPath(exchange);
  const use = storedVariableUse((await units.cluster()).snapshot(), project);
  const stored = await units.credentials.read(variablesSecretOf(project));
  if (stored === null && !use.hasUnits)
    throw new NotFoundError(`project ${project} has neither units nor variables`);
  const names = stored === null ? [] : variableNamesIn(stored.value);
  return {
    variables: names.map((name) => ({ name })),
    warnings: await variableWarnings(units, use, names),
  };
}

async function readPatch(exchange: HttpExchange): Promise<VariablesPatch> {
  const patch = await readSecretBody(
    exchange,
    schemas.variablesPatchRequest,
    3 * maxCredentialBytes,
  );
  if (patch === null) {
    throw new InvalidInputError(
      'the body must be JSON with a list "variables", each with a "name" and a "value" that is a string or null',
    );
  }
  for (const [index, { name, value }] of patch.variables.entries()) {
    const problem = variableProblem(name, value ?? '');
    if (problem !== null) throw new InvalidInputError(`variables[${index}] ${problem}`);
  }
  return patch;
}

/** @throws {OutdatedValueError} if the secret changes between the read and the write */
async function changeVariables(
  exchange: HttpExchange,
  context: ApiContext,
  { variables, isImport = false, restart = true, keepPrevious = true }: VariablesPatch,
): Promise<VariablesWrittenBody> {
  const { units, origin } = writeContextOf(exchange, context);
  const project = projectInPath(exchange);
  const secret = variablesSecretOf(project);
  const use = storedVariableUse((await units.cluster()).snapshot(), project);
  const stored = await units.credentials.read(secret);
  if (stored === null && variables.every(({ value }) => value === null))
    throw new NotFoundError(`project ${project} has no variables`);
  const old = stored?.value ?? Buffer.alloc(0);
  const before = variableNamesIn(old);
  const changes = new Map(variables.map(({ name, value }) => [name, value]));
  const fitsOnlyLaptop = (name: string): boolean =>
    templateVariables.includes(name) ||
    use.defaults.has(name) ||
    (before.includes(name) && pointsToLocalMachine(changes.get(name) ?? ''));
  const skipped = isImport ? [...changes.keys()].filter(fitsOnlyLaptop).sort() : [];
  for (const name of skipped) changes.delete(name);
  assertReadable(use, changes);

  const { content, differing } = mergeVariables(old, changes);
  const after = variableNamesIn(content);
  if (after.length > maxProjectVariables)
    throw new InvalidInputError(`a project can have ${maxProjectVariables} variables`);
  const warnings = await variableWarnings(
    units,
    use,
    after.filter((name) => changes.has(name)),
  );
  if (stored?.credential.isOnTrial && use.readers.length > 0 && differing.length > 0)
    warnings.push('the last change is still being rolled out, so a rollback takes back both');

  const write = {
    name: secret,
    value: content,
    origin,
    restartsUnits: restart,
    keepsPrevious: keepPrevious,
    editedRevision: stored?.credential.modRevision ?? 0,
  };
  const written = await (exchange.caller.project === undefined
    ? setCredential(units, write)
    : setCredentialAsDeployer(units, project, write, exchange.budget));
  const assigned = differing.filter((name) => changes.get(name) !== null);
  return {
    ...written,
    warnings: [...(written.warnings ?? []), ...warnings],
    added: assigned.filter((name) => !before.includes(name)),
    changed: assigned.filter((name) => before.includes(name)),
    removed: differing.filter((name) => changes.get(name) === null),
    skipped,
    hasUnits: use.hasUnits,
  };
}

/** Refuses values that the project's units would not get, or would get with quotes around them. */
function assertReadable(
  { project, isCompose, otherReaders: [other] }: VariableUse,
  changes: ReadonlyMap<string, string | null>,
): void {
  for (const [name, value] of changes) {
    if (value === null) continue;
    if (isCompose) throw new HttpError(409, 'refused', composeVariablesMessage(project));
    if (other === undefined || !variableNeedsQuotes(value)) continue;
    const message = `${name} needs systemd's quotes, but ${other} does not read ${variablesSecretOf(project)} with EnvironmentFile= in [Service]: change the unit, or store the whole file with "musterctl credential set"`;
    throw new HttpError(409, 'refused', message);
  }
}
