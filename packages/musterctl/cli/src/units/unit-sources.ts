import { readdirSync, statSync } from 'node:fs';
import type { Stats } from 'node:fs';
import path from 'node:path';
import {
  quadletFileName,
  quadletUnitTypes,
  unsupportedQuadletReason,
} from '@muster/core/quadlet/file-names';
import { parseUnitName, templateOf } from '@muster/core/unit-file/unit-name';
import type { BuildSettings, ImageSettings } from '@muster/project-files/directory/build-settings';
import { diskFileReader } from '@muster/project-files/directory/disk-tree';
import {
  hasUnitType,
  unitFileNameOf,
  unitNameOf,
} from '@muster/project-files/directory/file-names';
import type { DirectoryProblem } from '@muster/project-files/directory/problems';
import { isVolumeOrNetwork } from '@muster/project-files/directory/quadlet-files';
import { inspectUnitDirectories } from '@muster/project-files/directory/read-directory';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import { subdirectoryHint } from '@muster/project-files/directory/subdirectory-hint';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { UsageError } from '@muster/cli-base/args/errors';
import { expandBraces } from '@muster/cli-base/args/expand-braces';

/** A unit that the command line names, and where its content comes from. */
export interface UnitArgumentSource {
  readonly name: string;
  /** The unit file; null if the unit has to exist in the cluster already. */
  readonly path: string | null;
  /**
   * The template of an instance that has no file, and null for all other units. `path` is null if
   * the template has no file either.
   */
  readonly template: { readonly name: string; readonly path: string | null } | null;
  /**
   * Whether the unit is stored but not started. This applies to a template that an instance needs,
   * and to a unit that is inactive in its directory.
   */
  readonly isStoredOnly: boolean;
  /** Set for a unit from a directory: its content merged with drop-ins, and its desired state. */
  readonly merged?: DirectoryUnit;
}

interface FoundUnitSources {
  /** The units, without duplicates. */
  readonly sources: readonly UnitArgumentSource[];
  /** The problems in the directories. Units that could not be read are not in `sources`. */
  readonly problems: readonly DirectoryProblem[];
  /** The project that the directories name. */
  readonly project: string | null;
  /** The environment that the directories name. The units do not have its prefix. */
  readonly environment?: string;
  readonly build?: BuildSettings;
  readonly images?: ImageSettings;
  readonly keptTogetherBy?: string;
  readonly directories: readonly string[];
}

/**
 * Finds the units that the arguments of submit, load and start name. An argument is a file, a
 * directory of unit files, an instance of a template, or the name of a unit in the cluster.
 * The directories are layers.
 * @throws {UsageError} if a path does not exist, or if two files are for the same unit
 */
export function findUnitSources(args: readonly string[]): FoundUnitSources {
  const given = withoutParts(args.flatMap(expandBraces)).map(sourceOrDirectory);
  const directories = given.filter((each) => typeof each === 'string');
  const { units, problems, ...names } =
    directories.length === 0
      ? { units: [], problems: [], project: null }
      : inspectUnitDirectories(directories, { followsAllLinks: true });
  for (const { kind, path: directory, message } of problems) {
    if (kind === 'empty') {
      const empty = directories.includes(directory) ? [directory] : directories;
      throw new UsageError(
        `there is no unit file in ${directory}${subdirectoryHint(empty, diskFileReader(empty))}`,
      );
    }
    if (directories.includes(directory))
      throw new UsageError(`cannot read ${directory}: ${message}`);
  }
  const sources = given.flatMap((each) => {
    if (typeof each !== 'string') return [each];
    return each === directories[0] ? sourcesOfDirectory(units) : [];
  });
  return { sources: eachOnce(sources), problems, directories, ...names };
}

/** Describes each directory of drop-ins beside a file that is read on its own. */
export function unreadDropIns(sources: readonly UnitArgumentSource[]): string[] {
  const merged = new Set(sources.map((source) => source.merged?.path));
  const files = sources.flatMap(({ name, path: file, template }) => {
    if (file !== null) return merged.has(file) ? [] : [file];
    if (template?.path == null) return [];
    const ofInstance = path.join(
      path.dirname(template.path),
      parseUnitName(name).stem + path.extname(template.path),
    );
    return merged.has(template.path) ? [ofInstance] : [template.path, ofInstance];
  });
  return [...new Set(files)]
    .filter((file) => readStats(`${file}.d`)?.isDirectory())
    .filter((file) => readdirSync(`${file}.d`).some((name) => !name.startsWith('.')))
    .map(
      (file) =>
        `${file}.d is not read: drop-ins count only if you name the directory ${path.dirname(file)}/`,
    );
}

/** Adds the template files of instances. Each template comes before its instances. */
export function addTemplatesOfInstances(
  sources: readonly UnitArgumentSource[],
): UnitArgumentSource[] {
  return eachOnce(
    sources.flatMap((source) => {
      const { template } = source;
      if (template === null || template.path === null) return [source];
      return [{ ...template, template: null, isStoredOnly: true }, source];
    }),
  );
}

function eachOnce(sources: readonly UnitArgumentSource[]): UnitArgumentSource[] {
  const found = new Map<string, UnitArgumentSource>();
  for (const source of sources) {
    const known = found.get(source.name);
    found.set(source.name, known === undefined ? source : combine(known, source));
  }
  return [...found.values()];
}

/** Merges two sources that name the same unit. */
function combine(first: UnitArgumentSource, second: UnitArgumentSource): UnitArgumentSource {
  refuseTwoFiles(first, second);
  const [one, other] = second.merged === undefined ? [first, second] : [second, first];
  // A unit that the command line names has precedence over the same unit as a mere dependency.
  if (one.merged === undefined) return one.isStoredOnly && !other.isStoredOnly ? other : one;
  if (other.merged !== undefined || other.isStoredOnly) return one;
  // A unit also named explicitly keeps its directory's drop-ins, but is always launched.
  return { ...one, isStoredOnly: false, merged: { ...one.merged, desiredState: 'launched' } };
}

function refuseTwoFiles(known: UnitArgumentSource, { name, path: file }: UnitArgumentSource): void {
  const before = known.path;
  if (before === null || file === null || path.resolve(before) === path.resolve(file)) return;
  throw new UsageError(`${before} and ${file} are both the unit ${name}`);
}

/** Drops Quadlet volume and network files, which a shell glob such as `shop/*` also matches. */
function withoutParts(args: readonly string[]): string[] {
  for (const argument of args) {
    const unsupported = unsupportedQuadletReason(argument);
    if (unsupported !== null && isFile(argument))
      throw new UsageError(`${argument}: ${unsupported}`);
  }
  const units = args.filter((argument) => !(isVolumeOrNetwork(argument) && isFile(argument)));
  if (units.length > 0 || args.length === 0) return units;
  throw new UsageError(
    `${args[0]} is not a unit: it is made where a container that names it starts`,
  );
}

/** Finds a unit's file in a directory, or null. For a service, this may be a Quadlet file. */
function findFile(directory: string, name: string): string | null {
  const others = quadletUnitTypes.flatMap((type) => quadletFileName(name, type) ?? []);
  const [file = null, second] = [name, ...others]
    .map((each) => path.join(directory, each))
    .filter(isFile);
  if (second === undefined) return file;
  throw new UsageError(`${file} and ${second} are both the unit ${name}`);
}

/** Resolves an argument to a unit source, or returns it unchanged if it is a directory. */
function sourceOrDirectory(argument: string): UnitArgumentSource | string {
  const directory = path.dirname(argument);
  const name = unitNameOf(argument);
  const fileName = unitFileNameOf(path.basename(argument));
  const source = { name, path: null, template: null, isStoredOnly: false };
  const isNamedFile = hasUnitType(argument) && isFile(argument);
  const file = isNamedFile ? path.normalize(argument) : findFile(directory, fileName);
  if (file !== null) return { ...source, path: file };
  if (readStats(argument)?.isDirectory() === true) return argument;
  refuseMisnamed(argument);
  const template = templateOf(name);
  if (template === null) {
    if (argument.includes('/'))
      throw new UsageError(`there is no file ${path.join(directory, fileName)}`);
    return source;
  }
  const templatePath = findFile(directory, templateOf(fileName) ?? template);
  return { ...source, template: { name: template, path: templatePath } };
}

/**
 * Refuses files such as `web.service.txt`, which some editors make of `web.service`. Otherwise the
 * program would look for a unit of that name in the cluster.
 */
function refuseMisnamed(argument: string): void {
  const [, unitFileName] = /^(.+\.([a-z]+))\.[^.]+$/i.exec(path.basename(argument)) ?? [];
  if (unitFileName === undefined || !hasUnitType(unitFileName) || !isFile(argument)) return;
  throw new UsageError(
    `the name of the file ${argument} does not end in the type of a unit: rename it to ${unitFileNameOf(unitFileName)}`,
  );
}

/** Converts the units of a directory to sources, with templates first. */
export function sourcesOfDirectory(units: readonly DirectoryUnit[]): UnitArgumentSource[] {
  const isTemplate = ({ name }: DirectoryUnit): boolean => parseUnitName(name).isTemplate;
  return [...units.filter(isTemplate), ...units.filter((unit) => !isTemplate(unit))].map(
    (unit) => ({
      name: unit.name,
      path: unit.path,
      template: null,
      isStoredOnly: unit.desiredState === 'inactive',
      merged: unit,
    }),
  );
}

function isFile(file: string): boolean {
  return readStats(file)?.isFile() ?? false;
}

/** Returns null if there is no such file. @throws {UsageError} if that cannot be determined */
function readStats(file: string): Stats | null {
  try {
    return statSync(file);
  } catch (cause) {
    const { code, text } = describeFsError(cause);
    if (code === 'ENOENT' || code === 'ENOTDIR' || code === 'ENAMETOOLONG') return null;
    // The current directory is not readable, but the argument may still name a unit of the cluster.
    if (code === 'EACCES' && path.dirname(file) === '.') return null;
    throw new UsageError(`cannot read ${file}: ${text}`, { cause });
  }
}
