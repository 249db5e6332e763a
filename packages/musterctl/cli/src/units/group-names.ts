import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { escapeGlob } from '@muster/core/text/glob';
import { parseUnitName, templateOf } from '@muster/core/unit-file/unit-name';
import { isUnitGlob, unitNameOf } from '@muster/project-files/directory/file-names';
import type { UnitBody } from '@muster/protocol/bodies';
import { expandBraces } from '@muster/cli-base/args/expand-braces';
import { fetchUnitsForArguments } from './select-units.ts';

/** An argument of a verb that accepts units, templates and projects. */
export interface ResolvedName {
  readonly kind: 'unit' | 'template' | 'project';
  /** The argument itself, or for a template its full name. */
  readonly name: string;
  /** The unit names and patterns that the argument stands for. Never empty. */
  readonly patterns: readonly string[];
}

/** Matches a name without a type, which may mean a service, a project or a template. */
const bareName = /^[\w-]+$/;

/**
 * Decides what each argument names. `web` means the first that exists of web.service, the project
 * web and web@.service. Anything that the cluster does not know counts as a unit.
 * @param known - units that are known to exist. If they cover the arguments, nothing is requested.
 */
export async function resolveGroupNames(
  client: Pick<ApiClient, 'units' | 'projects'>,
  args: readonly string[],
  known: readonly string[] = [],
): Promise<ResolvedName[]> {
  const words = args.flatMap(expandBraces);
  const isOpen = (word: string): boolean =>
    bareName.test(word) && !known.includes(`${word}.service`);
  if (!words.some(isOpen)) return words.map(resolveLiteralName);
  const [units, projects] = await Promise.all([
    client.units().catch(nullIfRefused),
    client.projects().catch(nullIfRefused),
  ]);
  const names = new Set(units?.map(({ name }) => name));
  return words.map((word) => {
    if (units === null || !isOpen(word) || names.has(`${word}.service`))
      return resolveLiteralName(word);
    if (projects?.projects.some(({ project }) => project === word))
      return { kind: 'project', name: word, patterns: projectPatterns(units, word) };
    return resolveLiteralName(names.has(`${word}@.service`) ? `${word}@` : word);
  });
}

/** Like `resolveGroupNames`, but lists all units only if an argument is not a known service. */
export async function lookUpGroupNames(client: ApiClient, args: readonly string[]) {
  const bare = args.flatMap(expandBraces).filter((word) => bareName.test(word));
  // Reading single units needs etcd, while the lists are also served during an outage.
  const units = await fetchUnitsForArguments(client, bare).catch(() => []);
  const known = units.map(({ name }) => name);
  return resolveGroupNames(client, args, known);
}

/** Resolves an argument without asking the cluster: only `web@` stands for several units. */
export function resolveLiteralName(word: string): ResolvedName {
  const name = unitNameOf(word);
  return !isUnitGlob(word) && parseUnitName(name).isTemplate
    ? { kind: 'template', name, patterns: [escapeGlob(name).replace(/@(\.\w+)$/, '@*$1')] }
    : { kind: 'unit', name: word, patterns: [word] };
}

/**
 * Returns names and patterns for the units of a project. A template becomes a pattern, so that it
 * also covers instances that come and go.
 */
function projectPatterns(units: readonly UnitBody[], project: string): string[] {
  const own = new Set(units.filter((unit) => unit.project === project).map(({ name }) => name));
  const patterns = [...own]
    .filter((name) => parseUnitName(name).isTemplate || !own.has(templateOf(name) ?? ''))
    .flatMap((name) => resolveLiteralName(name).patterns);
  // An empty list would select all units, while the project's name selects none.
  return patterns.length > 0 ? patterns : [project];
}

/** Returns the arguments, with the patterns of a project or template in place of its bare name. */
export async function expandBareNames(
  client: ApiClient,
  args: readonly string[],
): Promise<string[]> {
  const words = args.flatMap(expandBraces);
  const names = await lookUpGroupNames(client, words);
  return words.flatMap((word, i) => (bareName.test(word) ? (names[i]?.patterns ?? word) : word));
}

/** Returns the unit that an argument names. `web` means web@.service if there is no web.service. */
export async function fetchUnitOrTemplate(client: ApiClient, word: string) {
  const unit = await client.unit(unitNameOf(word));
  return unit ?? (bareName.test(word) ? client.unit(`${word}@.service`) : null);
}

/** A worker may refuse these lists, and still answer the verb's own request. */
function nullIfRefused(error: unknown): null {
  if (error instanceof ApiError && error.status < 500) return null;
  throw error;
}
