import { hasProjectPrefix } from '@muster/core/confinement/ownership';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import {
  podmanFlagsVariable,
  variableNamesIn,
  variablesSecretOf,
} from '@muster/core/projects/project-variables';
import { splitArguments } from '@muster/core/quadlet/images';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { environmentFileCredentials } from '@muster/core/unit-file/named-credentials';
import { optionValues, tryParseUnitFile } from '@muster/core/unit-file/parser';

interface UnitText {
  readonly name: string;
  readonly text: string;
}

/** Describes how the units of a project load the variables of `musterctl env`. */
export interface VariableUse {
  readonly project: string;
  readonly hasUnits: boolean;
  readonly isCompose: boolean;
  /** The units that get the variables. */
  readonly readers: readonly string[];
  /** The units that name the secret, but do not let systemd parse it. */
  readonly otherReaders: readonly string[];
  /** The readers set these variables with `Environment=`, which the secret overrides. */
  readonly defaults: ReadonlySet<string>;
  /** The readers load these secrets afterwards, so their variables override the project's. */
  readonly laterSecrets: ReadonlySet<string>;
  /** The variables in each secret of `GenerateSecret=`, which a first plan has not stored yet. */
  readonly generated: readonly { readonly secret: string; readonly variable: string }[];
  /** The secret from which the template for Django takes `SECRET_KEY`. */
  readonly djangoKey: string | undefined;
  readonly hasAutoPort: boolean;
  /** Whether one of the readers is a container. */
  readonly hasContainer: boolean;
  readonly hasAnyContainer: boolean;
}

const podmanSettings =
  /^(?:STORAGE_(?:DRIVER|OPTS)|CONTAINERS_\w+|CONTAINER_(?:HOST|CONNECTION)|REGISTRY_AUTH_FILE|HTTPS?_PROXY|https?_proxy|TMPDIR|PATH|HOME|LD_PRELOAD|LD_LIBRARY_PATH|XDG_\w+)$/;

export function storedVariableUse(snapshot: ClusterSnapshot, project: string): VariableUse {
  const stored = snapshot.projects.get(project);
  const revision = stored && currentProjectRevision(snapshot, stored);
  const units = [...(revision?.units ?? [])].map(([name, { hash }]) => ({
    name,
    text: snapshot.files.get(hash) ?? '',
  }));
  return variableUseOf(project, units);
}

function variableUseOf(project: string, units: readonly UnitText[]): VariableUse {
  const secret = variablesSecretOf(project);
  // The instances of a template have the same text, which is parsed only once.
  const distinct = new Map(units.toReversed().map((unit) => [unit.text, unit]));
  const naming = [...distinct.values()].flatMap(({ name, text }) => {
    const facts = unitFactsOf(name, text);
    if (!facts.credentials.some((each) => each.name === secret)) return [];
    const file = tryParseUnitFile(text) ?? { options: [] };
    const isContainer = file.options.some(({ section }) => section === 'Container');
    return { name, text, facts, file, isContainer, loaded: environmentFileCredentials(file, name) };
  });
  const readers = naming
    .filter(({ loaded }) => loaded.includes(secret))
    .filter(({ isContainer, text }) => !isContainer || text.includes(`$${podmanFlagsVariable}`));
  const defaults = readers
    .flatMap(({ file }) =>
      ['Service', 'Container'].flatMap((section) => optionValues(file, section, 'Environment')),
    )
    .flatMap(splitArguments)
    .map((word) => word.replace(/=.*/s, ''));
  const generated = [...distinct.keys()].flatMap((text) => [
    ...text.matchAll(/^GenerateSecret=(\S+) (\w+)=/gm),
  ]);
  return {
    project,
    hasUnits: units.length > 0,
    isCompose: units.some(({ text }) => /^\[X-Compose\]$/m.test(text)),
    readers: readers.map(({ name }) => name),
    otherReaders: naming.filter(({ loaded }) => !loaded.includes(secret)).map(({ name }) => name),
    defaults: new Set(defaults),
    laterSecrets: new Set(
      readers.flatMap(({ loaded }) => loaded.slice(loaded.lastIndexOf(secret) + 1)),
    ),
    generated: generated.map(([, name = '', variable = '']) => ({ secret: name, variable })),
    djangoKey: readers
      .filter(() => defaults.includes('DJANGO_PACKAGE'))
      .flatMap(({ text }) => /^LoadCredential=secret-key:(\S+)/m.exec(text)?.[1] ?? [])[0],
    hasAutoPort: readers.some(({ facts }) => facts.hasAutoPort),
    hasContainer: readers.some(({ isContainer }) => isContainer),
    hasAnyContainer: units.some(({ text }) => /^\[Container\]$/m.test(text)),
  };
}

export function describeEnvUnusedByCompose(project: string): string {
  return `${project} is a Compose project, which does not use "musterctl env": change its .env or env_file, and apply it again`;
}

/** Warns of variables that do not reach the units, or that replace a value from a unit file. */
export async function variableWarnings(
  registry: UnitRegistry,
  use: VariableUse,
  names: readonly string[],
): Promise<string[]> {
  const { project } = use;
  if (!use.hasUnits) return [];
  if (use.isCompose) return [describeEnvUnusedByCompose(project)];
  if (use.readers.length + use.otherReaders.length === 0) {
    const forContainers = use.hasAnyContainer
      ? `, and for a container also PodmanArgs=$${podmanFlagsVariable} to [Container]`
      : '';
    return [
      `no unit of ${project} loads its variables: add EnvironmentFile=-/run/credstore/${variablesSecretOf(project)} to [Service]${forContainers}`,
    ];
  }
  const sources = await overridingSources(registry, use);
  return names.flatMap((name) => {
    const subject = `${name} from "musterctl env"`;
    const remedy = `to remove it, run "musterctl env unset ${project} ${name}"`;
    if (sources.has(name))
      return `${subject} is not used, because ${sources.get(name)} sets it: ${remedy}`;
    if (use.defaults.has(name))
      return `${subject} overrides Environment= of the unit file: ${remedy}`;
    if (use.hasContainer && podmanSettings.test(name))
      return `${subject} also changes podman itself, so it belongs into Environment= of [Container]: ${remedy}`;
    return [];
  });
}

/** Maps each variable that the units get from a stronger source to that source. */
async function overridingSources(
  registry: UnitRegistry,
  { project, laterSecrets, generated, djangoKey, hasAutoPort }: VariableUse,
): Promise<Map<string, string>> {
  const sources = new Map<string, string>();
  // A deployer must learn nothing about the secrets of others.
  for (const secret of [...laterSecrets].filter((name) => hasProjectPrefix(project, name))) {
    const stored = await registry.credentials.read(secret);
    const names =
      stored === null
        ? generated.filter((each) => each.secret === secret).map(({ variable }) => variable)
        : variableNamesIn(stored.value);
    for (const name of names) sources.set(name, `the secret ${secret}`);
  }
  if (djangoKey !== undefined)
    for (const name of ['SECRET_KEY', 'DJANGO_SECRET_KEY'])
      sources.set(name, `the secret ${djangoKey}`);
  if (hasAutoPort) sources.set('PORT', 'Ports=auto');
  return sources;
}

/** Returns the warnings that are new with these units, so that no deploy repeats an old one. */
export async function plannedVariableWarnings(
  registry: UnitRegistry,
  snapshot: ClusterSnapshot,
  project: string,
  units: readonly UnitText[],
): Promise<{ readers: readonly string[]; warnings: string[] }> {
  const stored = await registry.credentials.read(variablesSecretOf(project));
  const names = stored === null ? [] : variableNamesIn(stored.value);
  if (names.length === 0) return { readers: [], warnings: [] };
  const use = variableUseOf(project, units);
  const known = await variableWarnings(registry, storedVariableUse(snapshot, project), names);
  const planned = await variableWarnings(registry, use, names);
  return { readers: use.readers, warnings: planned.filter((each) => !known.includes(each)) };
}
