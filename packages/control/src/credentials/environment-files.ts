import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { podmanFlagsVariable, variableNamesIn } from '@muster/core/projects/project-variables';
import { messageOf } from '@muster/core/runtime/errors';
import { shortList } from '@muster/core/text/first-few';
import { encryptionToolOf } from '@muster/core/unit-file/encrypted-variables';
import { checkEnvironmentFile } from '@muster/core/unit-file/environment-file';
import { environmentFileCredentials } from '@muster/core/unit-file/named-credentials';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import { RequestError } from '../common/errors.ts';
import { filesUsingCredential } from './credential-uses.ts';

/*
 * systemd prints the invalid lines of an EnvironmentFile= in the journal. So the write that first
 * brings such a value together with a unit is refused, be it that of the secret or that of the unit.
 */

const maxLines = 10;
const maxNames = 50;

/**
 * Checks a value that is about to be stored, if a unit reads it with `EnvironmentFile=`.
 * @returns warnings
 * @throws {RequestError} if systemd would print a part of it, or if it is still encrypted
 */
export function checkEnvironmentValue(
  snapshot: ClusterSnapshot,
  { name, value }: { readonly name: string; readonly value: Uint8Array },
  isForced: boolean,
): string[] {
  // The name also covers the files of containers, and those that no unit reads yet.
  const isEncrypted = /[.-]env$/.test(name) && encryptionToolOf(value) !== null;
  if (!isEncrypted && !isEnvironmentFile(snapshot, name)) return [];
  const { lines, isHarmful } = describeFindings(name, value);
  if (!isHarmful || isForced) return lines;
  const remedy = `${name} is unchanged: correct the value, or say --force`;
  throw new RequestError('refused', [...lines, remedy].join('\n'));
}

/** Names the variables that are lost if a file of variables replaces the stored one. */
export function droppedVariableWarnings(
  snapshot: ClusterSnapshot,
  { name, value }: { readonly name: string; readonly value: Uint8Array },
  stored: Buffer,
): string[] {
  // In any other secret, the text before a "=" may be a part of a password.
  const isFromEnvVerb = stored.includes(`${podmanFlagsVariable}=`);
  if (!isFromEnvVerb && !isEnvironmentFile(snapshot, name)) return [];
  const kept = new Set(variableNamesIn(value));
  const dropped = variableNamesIn(stored).filter((variable) => !kept.has(variable));
  const warnings: string[] = [];
  if (dropped.length > 0)
    warnings.push(
      `the new value of ${name} drops ${shortList(dropped, maxNames)}: it replaces the whole file`,
    );
  if (isFromEnvVerb && !stored.equals(value))
    warnings.push(
      `change ${name} with "musterctl env", which keeps the other variables, and without which containers get none`,
    );
  return warnings;
}

interface WrittenUnit {
  readonly name: string;
  readonly text: string | undefined;
  readonly isForced: boolean;
}

interface ReaderOptions {
  /** A failed read is only a warning then, because workers make plans but cannot read secrets. */
  readonly isDryRun: boolean;
  /** Selects the secrets about which the caller may learn something. */
  readonly mayInspect?: (name: string) => boolean;
}

/**
 * Checks the stored secrets that units which are about to be written read with `EnvironmentFile=`.
 * The warnings about a secret are listed under the first unit that reads it.
 */
export async function checkEnvironmentReaders(
  registry: UnitRegistry,
  units: readonly WrittenUnit[],
  { isDryRun, mayInspect = () => true }: ReaderOptions,
): Promise<{ warnings: ReadonlyMap<string, readonly string[]>; refusals: readonly string[] }> {
  const readers = new Map<string, WrittenUnit>();
  for (const unit of units)
    for (const name of secretsReadBy(unit.name, unit.text))
      if (!readers.has(name) && mayInspect(name)) readers.set(name, unit);
  const warnings = new Map<string, string[]>();
  const refusals: string[] = [];
  for (const [name, unit] of readers) {
    const mayRefuse =
      !unit.isForced && !isEnvironmentFile((await registry.cluster()).snapshot(), name);
    const ofUnit = warnings.getOrInsertComputed(unit.name, () => []);
    const stored = await registry.credentials.read(name).catch((error: unknown) => {
      if (mayRefuse && !isDryRun) throw error;
      ofUnit.push(`the lines of ${name} could not be checked: ${messageOf(error)}`);
      return null;
    });
    if (stored === null) continue;
    const { lines, isHarmful } = describeFindings(name, stored.value);
    const remedy = `${unit.name} would read ${name}: correct it with "musterctl secret set ${name}", or say --force`;
    if (isHarmful && mayRefuse) refusals.push(...lines, remedy);
    else ofUnit.push(...lines);
  }
  return { warnings, refusals };
}

function secretsReadBy(unit: string, text = ''): string[] {
  if (!text.includes('EnvironmentFile') || !text.includes('/credstore/')) return [];
  return environmentFileCredentials(tryParseUnitFile(text) ?? { options: [] }, unit);
}

/** Whether a stored unit reads the secret that way, or a copy that still has an earlier file. */
function isEnvironmentFile(snapshot: ClusterSnapshot, secret: string): boolean {
  return filesUsingCredential(snapshot, secret).some(({ unit, hash }) =>
    secretsReadBy(unit, snapshot.files.get(hash)).includes(secret),
  );
}

function describeFindings(
  name: string,
  value: Uint8Array,
): { lines: string[]; isHarmful: boolean } {
  const tool = encryptionToolOf(value);
  if (tool !== null)
    return { lines: [`${name} is still encrypted with ${tool}: decrypt it`], isHarmful: true };

  const findings = checkEnvironmentFile(value).sort(
    (a, b) => Number(b.isLogged) - Number(a.isLogged),
  );
  const lines = findings
    .slice(0, maxLines)
    .map(
      ({ line, variable, problem }) =>
        `line ${line} of ${name}${variable === null ? '' : ` (${variable})`} ${problem}`,
    );
  if (findings.length > maxLines) lines.push(`${name} has ${findings.length} such lines in all`);
  return { lines, isHarmful: findings.some(({ isLogged }) => isLogged) };
}
