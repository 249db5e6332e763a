import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { requiredMounts } from '@muster/core/options/dependencies';
import { generatedSecretsOf } from '@muster/core/options/generated-secrets';
import { unitDnsNames } from '@muster/core/options/network-name';
import { readUnitListOption } from '@muster/core/options/option-values';
import { firstFewSentences, shortList } from '@muster/core/text/first-few';
import { unitFactsIn, unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOf } from '@muster/core/unit-file/unit-name';
import type { RevisionDraft } from './draft.ts';

/* A warning cannot keep a commit from taking a database away, because nobody reads a sync's plan. */

/** A sticky unit that a draft destroys or renames. */
interface Removal {
  readonly unit: string;
  /** Its name, and that of its template if no instance remains. */
  readonly unitNames: readonly string[];
  /** Its names in `.muster` that no other unit has afterwards. */
  readonly hostNames: readonly string[];
}

/** Maps the units that are in use after a rollout, in all projects, to their files. */
type RemainingUnits = ReadonlyMap<string, string | undefined>;

const dependencyOptions = ['After', 'Requires', 'Requisite', 'BindsTo', 'PartOf', 'Wants'];

/** Refuses to destroy or rename a sticky unit on which a remaining unit depends. */
export function neededByDependencyRefusals(draft: RevisionDraft): string[] {
  const { removals, remaining } = findRemovals(draft);
  const dependencies = [...remaining].map(([user, text]) => {
    const file = tryParseUnitFile(text) ?? { options: [] };
    const names = readUnitListOption(file, user, 'Unit', dependencyOptions);
    return { user, names: [...names, ...unitFactsOf(user, text).machineOf] };
  });
  const refusals = removals.flatMap(({ unit, unitNames }) => {
    const users = dependencies
      .filter(({ names }) => names.some((name) => unitNames.includes(name)))
      .map(({ user }) => user);
    if (users.length === 0) return [];
    return `${describeRemoval(draft, unit)}, but it is a dependency of ${shortList(users.sort())}: keep it, or take its name out of options such as After= there. ${forceAdvice(draft)}`;
  });
  return firstFewSentences(refusals, String);
}

/**
 * Refuses to destroy or rename a sticky unit whose host name is in a generated secret that a
 * remaining unit loads. The stored value counts, because a user may have corrected it.
 */
export async function neededBySecretRefusals(
  { credentials }: UnitRegistry,
  draft: RevisionDraft,
): Promise<string[]> {
  const { removals, remaining } = findRemovals(draft);
  if (removals.length === 0) return [];
  const generated = generatedSecretTemplates(draft);
  const usersOf = new Map<string, Set<string>>();
  for (const [user, text] of remaining) {
    for (const { name } of unitFactsOf(user, text).credentials)
      if (generated.has(name)) usersOf.set(name, (usersOf.get(name) ?? new Set()).add(user));
  }

  const refusals: string[] = [];
  for (const [secret, users] of usersOf) {
    const value = (await credentials.read(secret))?.value.toString() ?? generated.get(secret) ?? '';
    const words = new Set(value.match(/[a-z0-9.-]+/g));
    for (const { unit, hostNames } of removals) {
      const host = hostNames.find((name) => words.has(name));
      if (host === undefined) continue;
      refusals.push(
        `${describeRemoval(draft, unit)}, but ${host} is in the secret ${secret} of ${shortList([...users].sort())}: keep it, or first change the secret with "musterctl secret set --no-restart ${secret}". ${forceAdvice(draft)}`,
      );
    }
  }
  return firstFewSentences(refusals, String);
}

/** Refuses to destroy a mount that a remaining unit of the project requires. */
export function neededMountRefusals(draft: RevisionDraft): string[] {
  const { request, next, wanted, destroyed } = draft;
  const mounts = destroyed.filter((name) => name.endsWith('.mount'));
  if (mounts.length === 0 || request.force === true || !request.units || !next.isNeeded) return [];
  const required = [...remainingUnits(draft)]
    .filter(([user]) => wanted.units.has(user))
    .flatMap(([user, text]) => {
      const file = tryParseUnitFile(text) ?? { options: [] };
      return requiredMounts(file, user).map(({ unit }) => ({ user, unit }));
    });
  const refusals = mounts.flatMap((mount) => {
    const users = new Set(required.filter(({ unit }) => unit === mount).map(({ user }) => user));
    if (users.size === 0) return [];
    return `${mount} would be destroyed, and ${shortList([...users].sort())} would then write to the root disk, unless the host mounts that path itself. ${forceAdvice(draft)}`;
  });
  return firstFewSentences(refusals, String);
}

/** Says how to override a refusal. The sync of a followed project has no `--force`. */
function forceAdvice({ request, project }: RevisionDraft): string {
  return request.sync === undefined && project.synced === undefined
    ? 'If it is intended, say --force'
    : 'If it is intended, run "musterctl apply --prune --force" once on a checkout of this commit';
}

function describeRemoval({ predecessors }: RevisionDraft, unit: string): string {
  return `${unit} has data and would be ${predecessors.has(unit) ? 'renamed' : 'destroyed'}`;
}

function findRemovals(draft: RevisionDraft): { removals: Removal[]; remaining: RemainingUnits } {
  const { snapshot, request, next, destroyed, predecessors } = draft;
  const isExempt = request.force === true || request.units === undefined || !next.isNeeded;
  const sticky = (isExempt ? [] : [...new Set([...destroyed, ...predecessors])]).filter((name) => {
    const hash = snapshot.units.get(name)?.hash ?? '';
    return !parseUnitName(name).isTemplate && unitFactsIn(snapshot, name, hash).isSticky;
  });
  if (sticky.length === 0) return { removals: [], remaining: new Map() };

  const remaining = remainingUnits(draft);
  const templates = new Set([...remaining.keys()].map(templateOf));
  const servers = [...remaining.keys()].filter((name) => /\.(?:service|socket)$/.test(name));
  const hosts = new Set(servers.flatMap(hostNamesOf));
  const removals = sticky.map((unit) => {
    const template = templateOf(unit);
    return {
      unit,
      unitNames: template === null || templates.has(template) ? [unit] : [unit, template],
      hostNames: hostNamesOf(unit).filter((name) => !hosts.has(name)),
    };
  });
  return { removals, remaining };
}

function remainingUnits({ snapshot, due, next, wanted }: RevisionDraft): RemainingUnits {
  const latest = new Map([...snapshot.units.values(), ...due].map((unit) => [unit.name, unit]));
  const inUse = [...latest.values()].filter(
    ({ name, desiredState }) =>
      desiredState !== 'inactive' && !next.dropped.has(name) && !parseUnitName(name).isTemplate,
  );
  return new Map(
    inUse.map(({ name, hash }) => [name, wanted.files.get(hash) ?? snapshot.files.get(hash)]),
  );
}

function hostNamesOf(unit: string): string[] {
  const names = unitDnsNames(unit);
  return [names?.own, names?.group].flatMap((name) => name ?? []);
}

/** Maps the generated secrets to their templates. One with a port may have outlived its option. */
function generatedSecretTemplates({ snapshot, wanted }: RevisionDraft): Map<string, string> {
  const withPort = [...snapshot.credentials.values()].filter(({ port }) => port !== undefined);
  const stored = [...snapshot.units.values()].flatMap(({ hash }) => {
    const text = snapshot.files.get(hash);
    const file = text?.includes('\nGenerateSecret=') === true ? tryParseUnitFile(text) : null;
    return file === null ? [] : generatedSecretsOf(file);
  });
  const declared = [...stored, ...(wanted.secrets ?? [])];
  return new Map([
    ...withPort.map(({ name }) => [name, ''] as const),
    ...declared.map(({ name, template }) => [name, template] as const),
  ]);
}
