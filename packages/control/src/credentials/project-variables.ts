import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import {
  maxProjectVariables,
  mergeVariables,
  pointsToLocalMachine,
  templateVariables,
  variableNamesIn,
  variableNeedsQuotes,
  variablesFingerprint,
  variablesSecretOf,
} from '@muster/core/projects/project-variables';
import {
  ConflictError,
  fallbackOnError,
  InvalidInputError,
  NotFoundError,
} from '@muster/core/runtime/errors';
import type { VariablesBody, VariablesPatch, VariablesWrittenBody } from '@muster/protocol/bodies';
import type { ProjectByteBudget, WriteContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { retryOnConflict } from '../common/retry.ts';
import { checkPoolVariables, storePoolVariables, withPoolVariables } from './preview-variables.ts';
import {
  describeEnvUnusedByCompose,
  storedVariableUse,
  variableWarnings,
} from './variable-warnings.ts';
import type { VariableUse } from './variable-warnings.ts';
import { OutdatedValueError, setCredential, setCredentialAsDeployer } from './write-credential.ts';

/** One writer wins in each round, so at least this many concurrent changes all succeed. */
const maxAttempts = 20;

interface VariablesWriter extends WriteContext {
  readonly isDeployer: boolean;
  readonly budget: ProjectByteBudget | undefined;
}

/** @param patterns - select the variables of `fingerprint`, which is otherwise left out */
export async function listVariables(
  units: UnitRegistry,
  project: string,
  patterns?: readonly string[],
): Promise<VariablesBody> {
  const use = storedVariableUse((await units.cluster()).snapshot(), project);
  const own = await units.credentials.read(variablesSecretOf(project));
  const stored = await withPoolVariables(units, project, own?.value ?? null);
  if (stored === null && !use.hasUnits)
    throw new NotFoundError(`project ${project} has neither units nor variables`);
  const names = stored === null ? [] : variableNamesIn(stored);
  return {
    variables: names.map((name) => ({ name })),
    ...(stored && patterns && { fingerprint: variablesFingerprint(stored, patterns) }),
    warnings: await variableWarnings(units, use, names),
  };
}

/** Merges a patch into the project's variables, and retries if they change meanwhile. */
export async function changeVariables(
  writer: VariablesWriter,
  project: string,
  patch: VariablesPatch,
): Promise<VariablesWrittenBody> {
  if (patch.variables.length === 0) await storePoolVariables(writer, project);
  const attempt = () =>
    tryChangeVariables(writer, project, patch).catch(fallbackOnError(OutdatedValueError, null));
  const written = await retryOnConflict(attempt, maxAttempts);
  if (written !== null) return written;
  throw new ConflictError('the variables are being changed by others, try again');
}

/** @throws {OutdatedValueError} if the secret changes between the read and the write */
async function tryChangeVariables(
  { units, origin, isDeployer, budget }: VariablesWriter,
  project: string,
  { variables, isImport = false, restart = true, keepPrevious = true }: VariablesPatch,
): Promise<VariablesWrittenBody> {
  const secret = variablesSecretOf(project);
  const snapshot = (await units.cluster()).snapshot();
  const use = storedVariableUse(snapshot, project);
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
  if (variables.some(({ value }) => value !== null))
    warnings.push(...checkPoolVariables(snapshot, project));
  if (stored?.credential.isOnTrial && use.readers.length > 0 && differing.length > 0)
    warnings.push('the last change is still being rolled out, so a rollback reverts both');

  const write = {
    name: secret,
    value: content,
    origin,
    restartsUnits: restart,
    keepsPrevious: keepPrevious,
    editedRevision: stored?.credential.modRevision ?? 0,
  };
  const written = await (isDeployer
    ? setCredentialAsDeployer(units, project, write, budget)
    : setCredential(units, write));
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
    if (isCompose) throw new RequestError('refused', describeEnvUnusedByCompose(project));
    if (other === undefined || !variableNeedsQuotes(value)) continue;
    const message = `${name} needs systemd's quotes, but ${other} does not read ${variablesSecretOf(project)} with EnvironmentFile= in [Service]: change the unit, or store the whole file with "musterctl secret set"`;
    throw new RequestError('refused', message);
  }
}
