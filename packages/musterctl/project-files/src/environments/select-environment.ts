import { expandNameSpecifiers } from '@muster/core/files/paths';
import { projectNamePattern } from '@muster/core/model/project';
import { hostInEnvironment } from '@muster/core/model/route';
import { parseRequirements } from '@muster/core/options/requirements';
import { environmentVariables } from '@muster/core/projects/environment-variables';
import { quadletUnitName } from '@muster/core/quadlet/file-names';
import { quadletTypeIn } from '@muster/core/quadlet/stored-text';
import { CommandFailedError, UsageError } from '@muster/core/runtime/command-errors';
import { compileGlob } from '@muster/core/text/glob';
import { serializeUnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import { diskFileReader } from '../directory/disk-tree.ts';
import { isUnitGlob } from '../directory/file-names.ts';
import type { FileSystemReader } from '../directory/file-tree.ts';
import { keepUnitsTogether } from '../directory/keep-together.ts';
import { mergeDropInOptions } from '../directory/merge-options.ts';
import { inspectUnitDirectories } from '../directory/read-directory.ts';
import type { DirectoryUnit, ParsedUnitDirectory } from '../directory/read-directory.ts';
import { awaitedUnits } from '../directory/who-starts.ts';
import type { Environment, EnvironmentOptions } from './environment.ts';
import { readProduction } from './read-production.ts';
import { qualifiedName, renameOption } from './rename-option.ts';
import type { NameKind, Renamer } from './rename-option.ts';

/** The project and its units under the names that the cluster gets. */
export interface SelectedDeployment {
  readonly project: string | null;
  readonly units: readonly DirectoryUnit[];
  /** Null for production. Otherwise the units have yet to pass `findEnvironmentProblems`. */
  readonly environment: Environment | null;
}

/**
 * Applies `--project`, `--env` and `together:` to directories that have been read.
 * @throws {UsageError} if the options do not fit together
 * @throws {CommandFailedError} if the environment would get a name that production has
 */
export function selectDeployment(
  directory: ParsedUnitDirectory,
  options: EnvironmentOptions,
  paths: readonly string[],
  tree: FileSystemReader = diskFileReader(paths),
): SelectedDeployment {
  const project = options.project ?? directory.project;
  const { keptTogetherBy } = directory;
  // Only `lint` accepts a project without a name.
  const own =
    keptTogetherBy === undefined
      ? directory.units
      : keepUnitsTogether(directory.units, project ?? 'project', keptTogetherBy);
  const name = options.env ?? directory.environment;
  if (name === undefined) {
    if (options.share !== undefined) throw new UsageError('--share has an effect with --env only');
    return { project, units: own, environment: null };
  }
  if (options.adopt === true)
    throw new UsageError("an environment cannot adopt units, which might be production's");
  const prefix = `${name}-`;
  if (project !== null && !projectNamePattern.test(prefix + project))
    throw new UsageError(`${prefix}${project} has more than 63 characters: shorten either name`);
  const earlier = paths
    .slice(1)
    .map(
      (_, last) =>
        directory.readFirstLayers?.(last + 1) ??
        inspectUnitDirectories(paths.slice(0, last + 1), { tree }),
    );
  const stages = [...earlier, { ...directory, units: own }];
  // Production's layers end before the one that names an environment, or else after the first.
  const last = Math.max(0, stages.findIndex((each) => each.environment !== undefined) - 1);
  const all = stages.flatMap((each) => each.units);
  const production = readProduction(project, stages[last]?.units ?? [], all);
  const environment = { name, prefix, shared: new Set(options.share), production };
  assertDistinctNames(environment);
  const units = withoutManualJobs(own).map((unit) => renameUnit(unit, environment));
  assertNoFollowers(own, units);
  return { project: project && prefix + project, units, environment };
}

function assertDistinctNames({ name: environment, prefix, production }: Environment): void {
  const pairs = [
    ...[...production.names].map((name) => [name, name.replace(/^(?:\w+:|.*\/)?/, `$&${prefix}`)]),
    ...[...production.hosts].map((host) => [host, `${environment}.${host}`]),
  ];
  for (const [name, renamed = ''] of pairs) {
    if (!production.names.has(renamed) && !production.hosts.has(renamed)) continue;
    throw new CommandFailedError(
      `${name} would become ${renamed}, which the files name too: write names without the prefix, also in an overlay, or choose another name for the environment`,
    );
  }
}

/** A pattern such as `MachineOf=*-db.service` would tie production's unit to the environment. */
function assertNoFollowers(own: readonly DirectoryUnit[], renamed: readonly DirectoryUnit[]): void {
  for (const unit of own) {
    for (const pattern of parseRequirements(unit, unit.name).requirements.machineOf) {
      const glob = compileGlob(pattern);
      const match = isUnitGlob(pattern) && renamed.find(({ name }) => glob.matches(name));
      if (!match) continue;
      throw new CommandFailedError(
        `${unit.path}: in production, MachineOf=${pattern} would also match ${match.name}: begin the pattern with a name`,
      );
    }
  }
}

/** Production has such a job already, or refuses it. An environment must not fail where that runs. */
function withoutManualJobs(units: readonly DirectoryUnit[]): DirectoryUnit[] {
  const awaited = awaitedUnits(units.filter(({ startHint }) => startHint !== 'on-demand'));
  return units.map((unit) => {
    const { startHint, ...plain } = unit;
    if (startHint !== 'manual-job') return unit;
    return awaited.has(unit.name) ? plain : { ...plain, startHint: 'unused-job' };
  });
}

function renameUnit(unit: DirectoryUnit, environment: Environment): DirectoryUnit {
  const { name, prefix } = environment;
  // An instance without a text of its own gets that of its template, so both are renamed alike.
  const renamer = renamerFor(templateOrName(unit.name), environment);
  const sections = [
    ...(unit.name.endsWith('.service') ? ['Service'] : []),
    ...(quadletTypeIn(unit) === 'container' ? ['Container'] : []),
  ];
  const value = environmentVariables(name);
  const options = mergeDropInOptions([
    unit.options.map((option) => renameOption(option, renamer)),
    sections.map((section) => ({ section, name: 'Environment', value, path: unit.path, line: 1 })),
  ]);
  const text = unit.text === null ? null : serializeUnitFile({ options });
  return { ...unit, name: prefix + unit.name, options, text };
}

function renamerFor(unit: string, environment: Environment): Renamer {
  const { prefix, shared, production } = environment;
  const rename = (isClaim: boolean) => (kind: NameKind, written: string) => {
    const name = expandNameSpecifiers(unit, written);
    // Sharing a name for one harmless line must not give away production's data or processes.
    const mayStay =
      /^(?:credential|network|user|\/etc)$/.test(kind) || (kind === 'unit' && !isClaim);
    if (mayStay && shared.has(qualifiedName(kind, name))) return name;
    // A host that only a later layer has is the environment's own.
    if (kind === 'host')
      return production.hosts.has(name) ? hostInEnvironment(environment.name, name) : name;
    // These specifiers begin with the prefix anyway.
    if (/^%[pnN]/.test(written)) return written;
    return isClaim || isProductions(kind, name, environment) ? prefix + name : written;
  };
  return { claim: rename(true), reference: rename(false) };
}

function isProductions(kind: NameKind, name: string, { production }: Environment): boolean {
  const { names } = production;
  if (kind !== 'unit') return names.has(qualifiedName(kind, name));
  const unit = quadletUnitName(name) ?? name;
  if (!isUnitGlob(unit)) return names.has(unit) || names.has(templateOrName(unit));
  const glob = compileGlob(unit.replaceAll('%i', '*'));
  const isTemplates = names.has(`${parseUnitName(unit).prefix}@.service`);
  return isTemplates || [...names].some((each) => !/[:/]/.test(each) && glob.matches(each));
}
