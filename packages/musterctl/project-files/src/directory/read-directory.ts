import type { DesiredState } from '@muster/core/model/unit';
import { parseRequirements } from '@muster/core/options/requirements';
import { withCanonicalSpelling } from '@muster/core/options/spelling';
import { quadletUnitName } from '@muster/core/quadlet/file-names';
import { embeddedQuadletOptions, quadletTypeIn } from '@muster/core/quadlet/stored-text';
import { UnitFileSyntaxError } from '@muster/core/runtime/errors';
import {
  isSystemdTrue,
  lastOption,
  optionsWithLineNumbers,
  optionValues,
  serializeUnitFile,
} from '@muster/core/unit-file/parser';
import type { UnitFile, UnitOption } from '@muster/core/unit-file/parser';
import { OptionSizeLimiter } from '@muster/core/unit-file/size-limits';
import {
  checkUnitName,
  expandSpecifiers,
  parseUnitName,
  templateOf,
  templateOrName,
} from '@muster/core/unit-file/unit-name';
import type { BuildSettings, ImageSettings } from './build-settings.ts';
import { withDependencyLinks } from './dependency-links.ts';
import { diskFileReader } from './disk-tree.ts';
import { compareByCodeUnit } from './file-names.ts';
import type { FileSystemReader } from './file-tree.ts';
import { resolveLayeredUnits } from './layered-units.ts';
import type { LayeredUnit } from './layered-units.ts';
import { listDirectoryLayer } from './list-layer.ts';
import type { DirectoryReadContext } from './list-layer.ts';
import { mergeDropInOptions } from './merge-options.ts';
import type { OptionWithLocation } from './merge-options.ts';
import { parseProjectSettings } from './parse-settings.ts';
import type { ProjectSettings } from './parse-settings.ts';
import { DirectoryError, DirectorySizeError, compareLocations } from './problems.ts';
import type { DirectoryProblem, ProblemCallback } from './problems.ts';
import { isVolumeOrNetwork, quadletPlaceholderOptions } from './quadlet-files.ts';
import { readTextOrReport } from './read-text.ts';
import { subdirectoryHint } from './subdirectory-hint.ts';
import { startHintsOf } from './who-starts.ts';
import type { StartHint } from './who-starts.ts';

/** The desired state, as read from one or more directories of unit files. */
export interface ParsedUnitDirectory {
  readonly project: string | null;
  /** The environment that muster.yaml names. The units do not have its prefix yet. */
  readonly environment?: string;
  /** The `build:` of the last layer that has one. */
  readonly build?: BuildSettings;
  /** Likewise `images:`, unless that is `local`. */
  readonly images?: ImageSettings;
  /** The muster.yaml that says `together: yes`. `selectDeployment` ties the units. */
  readonly keptTogetherBy?: string;
  /** The units, sorted by name. They include templates and the requested instances. */
  readonly units: readonly DirectoryUnit[];
  /** Reads only the first layers of a project that does not consist of unit files. */
  readonly readFirstLayers?: (count: number) => ParsedUnitDirectory;
}

export interface DirectoryUnit {
  readonly name: string;
  /** The merged, normalised text. Null for an instance whose text equals its template's. */
  readonly text: string | null;
  readonly desiredState: DesiredState;
  /** Set if `desiredState` is a default that musterd should check. */
  readonly startHint?: StartHint;
  /** Whether this is a template for which muster.yaml lists or counts instances, even zero. */
  readonly isCounted: boolean;
  /** The path of the unit file, or of the template if the instance has no file of its own. */
  readonly path: string;
  /**
   * The options in text order, with their files and lines. Set even if `text` is null.
   */
  readonly options: readonly OptionWithLocation[];
}

/**
 * Reads directories as layers: a file in a later one hides that of the same name. Only the syntax
 * of unit files is checked, not what their options mean.
 * @throws {DirectoryError} with all problems
 */
export async function readUnitDirectories(
  paths: readonly string[],
  tree: FileSystemReader = diskFileReader(paths),
): Promise<ParsedUnitDirectory> {
  const { problems, ...directory } = inspectUnitDirectories(paths, { tree });
  if (problems.length > 0) throw new DirectoryError(problems);
  return directory;
}

type Inspected = ParsedUnitDirectory & { readonly problems: readonly DirectoryProblem[] };

/** Like `readUnitDirectories`, but returns the problems together with the readable units. */
export function inspectUnitDirectories(
  paths: readonly string[],
  { tree = diskFileReader(paths), followsAllLinks = false },
): Inspected {
  try {
    return inspect(paths, tree, followsAllLinks);
  } catch (error) {
    if (!(error instanceof DirectorySizeError)) throw error;
    return { project: null, units: [], problems: error.problems };
  }
}

function inspect(
  paths: readonly string[],
  tree: FileSystemReader,
  followsAllLinks: boolean,
): Inspected {
  const problems: DirectoryProblem[] = [];
  const report: ProblemCallback = (problem) => void problems.push(problem);
  const reading = { tree, report, followsAllLinks };
  const layers = paths.map((path) => listDirectoryLayer(path, reading));
  const settings = layers
    .flatMap((layer) => layer.settings ?? [])
    .map((path) => parseProjectSettings(path, readTextOrReport(tree, path, report) ?? '', report));
  const merged = readUnits(resolveLayeredUnits(layers, settings, report), reading);
  const stated = statedUnits(settings);
  const linked = withDependencyLinks(merged, layers, (name) => stated.has(name), report);
  const described = describeUnits(embedNamedFiles(linked), report);
  const units = withStartHints(described, stated, problems.length > 0);
  if (units.length === 0 && problems.length === 0) {
    const message = `there is no unit file, or all are taken away by links to /dev/null${subdirectoryHint(paths, tree)}`;
    report({ kind: 'empty', path: paths.join(', '), line: null, message });
  }
  problems.sort(compareLocations);
  const project = settings.findLast((each) => each.project !== null)?.project ?? null;
  const environment = settings.findLast((each) => each.environment !== undefined)?.environment;
  const build = settings.findLast((each) => each.build !== undefined)?.build;
  const images = settings.findLast((each) => each.images !== undefined)?.images;
  const together = settings.findLast((each) => each.together !== undefined)?.together;
  return {
    project,
    units,
    problems,
    ...(environment !== undefined && { environment }),
    ...(build && { build }),
    ...(typeof images === 'object' && { images }),
    ...(together?.isOn && { keptTogetherBy: together.path }),
  };
}

/** Returns the units that a directory with these files would have. */
export function unitsOfGeneratedFiles(
  files: ReadonlyMap<string, Pick<DirectoryUnit, 'options'>>,
  path: string,
): DirectoryUnit[] {
  const merged = [...files].map(([file, { options }]) => ({
    name: quadletUnitName(file) ?? file,
    options: withCanonicalSpelling(mergeDropInOptions([options])),
    path,
    dropIns: [],
    setting: undefined,
  }));
  merged.sort((a, b) => compareByCodeUnit(a.name, b.name));
  return describeUnits(embedNamedFiles(merged), () => {});
}

type MergedUnit = LayeredUnit & Pick<DirectoryUnit, 'options'>;

/** Parses and merges the files of each unit. Units with a broken file are left out. */
function readUnits(units: readonly LayeredUnit[], reading: DirectoryReadContext): MergedUnit[] {
  const parsed = readFiles(units, reading);
  const total = new OptionSizeLimiter('units');
  const merged = new Map<readonly string[], Pick<MergedUnit, 'path' | 'options'>>();
  for (const path of new Set(units.map((unit) => unit.path))) {
    if (parsed.get(path)?.length !== 0) continue;
    // systemd treats an empty file as masked. Reject it, or truncation would destroy the unit.
    const message = 'it has no options: to take a unit away, make its file a link to /dev/null';
    reading.report({ kind: 'invalid', path, line: null, message });
    parsed.delete(path);
  }
  return units.flatMap((unit) => {
    const message = isVolumeOrNetwork(unit.name) ? null : checkUnitName(unit.name);
    if (message !== null) {
      reading.report({ kind: 'invalid', path: unit.path, line: null, message });
      return [];
    }
    const files = [unit.path, ...unit.dropIns].map((path) => parsed.get(path) ?? null);
    if (!files.every((file) => file !== null)) return [];
    // Reuse merged options, because the instances of a template share one array of drop-ins.
    const known = merged.get(unit.dropIns);
    const options =
      known?.path === unit.path ? known.options : withCanonicalSpelling(mergeDropInOptions(files));
    merged.set(unit.dropIns, { path: unit.path, options });
    count(total, unit.path, options);
    return { ...unit, options };
  });
}

/** Limits the total size of all files, because parsed values keep their whole file in memory. */
const maxTextMebibytes = 128;

/** Parses each file once, and maps its path to its options, or to null if it has a problem. */
function readFiles(
  units: readonly LayeredUnit[],
  { tree, report }: DirectoryReadContext,
): Map<string, OptionWithLocation[] | null> {
  const dropIns = [...new Set(units.map((unit) => unit.dropIns))].flat();
  const parsed = new Map<string, OptionWithLocation[] | null>();
  const total = new OptionSizeLimiter('files');
  let size = 0;
  for (const path of new Set([...units.map((unit) => unit.path), ...dropIns])) {
    const text = readTextOrReport(tree, path, report);
    size += text?.length ?? 0;
    if (size > maxTextMebibytes * 1024 ** 2) {
      const message = `the unit files have more than ${maxTextMebibytes} MiB together: divide them`;
      throw new DirectorySizeError(path, message);
    }
    const options = text === null ? null : readOptions(path, text, report);
    count(total, path, options ?? []);
    parsed.set(path, options);
  }
  return parsed;
}

function count(total: OptionSizeLimiter, path: string, options: readonly UnitOption[]): void {
  const excess = total.add(options);
  if (excess !== null) throw new DirectorySizeError(path, excess);
}

/** Embeds the files that each Quadlet file refers to, and drops volumes and networks as units. */
function embedNamedFiles(files: readonly MergedUnit[]): MergedUnit[] {
  const byName = new Map(files.map((file) => [file.name, file]));
  const find = (name: string): MergedUnit | undefined => {
    const file = byName.get(quadletUnitName(name) ?? name);
    return file === undefined || isVolumeOrNetwork(name) || quadletTypeIn(file) !== null
      ? file
      : undefined;
  };
  const total = new OptionSizeLimiter('files');
  return files
    .filter(({ name }) => !isVolumeOrNetwork(name))
    .map((unit) => {
      if (quadletTypeIn(unit) === null) return unit;
      // Embedded options count against the limit again, because each unit gets its own copy.
      const embedded = embeddedQuadletOptions(unit, find);
      count(total, unit.path, embedded);
      return { ...unit, options: [...unit.options, ...embedded] };
    });
}

function readOptions(
  path: string,
  text: string,
  report: ProblemCallback,
): OptionWithLocation[] | null {
  try {
    const options = Array.from(optionsWithLineNumbers(text), ({ section, name, value, line }) => {
      return { section, name, value, path, line };
    });
    const added = quadletPlaceholderOptions(path, text, options);
    return [...options, ...added.map((option) => ({ ...option, path, line: 1 }))];
  } catch (error) {
    if (!(error instanceof UnitFileSyntaxError)) throw error;
    report({ kind: 'invalid', path, line: error.line, message: error.reason });
    return null;
  }
}

function describeUnits(units: readonly MergedUnit[], report: ProblemCallback): DirectoryUnit[] {
  const byName = new Map(units.map((unit) => [unit.name, unit]));
  const defaultState = defaultDesiredStates(units);
  return units.map((unit) => {
    const { name, path, options, setting } = unit;
    const isLoadedTemplate = setting?.desiredState === 'loaded' && parseUnitName(name).isTemplate;
    if (isLoadedTemplate && !canLoadTemplate(unit)) {
      const message = `the template ${name} can be loaded only with Global=true in [X-Fleet]`;
      report({ kind: 'invalid', ...setting.place, message });
    }
    const ofTemplate = byName.get(templateOf(name) ?? '')?.options;
    const isLikeTemplate =
      ofTemplate?.length === options.length &&
      options.every(
        (each, i) => each.path === ofTemplate[i]?.path && each.line === ofTemplate[i].line,
      );
    return {
      name,
      text: isLikeTemplate ? null : serializeUnitFile(unit),
      desiredState: setting?.desiredState ?? defaultState(unit),
      isCounted: setting?.instances !== undefined,
      path,
      options,
    };
  });
}

/** Returns the units that muster.yaml names, and the instances that it asks for. */
function statedUnits(settings: readonly ProjectSettings[]): Set<string> {
  const entries = [...new Map(settings.flatMap((each) => [...each.units]))];
  return new Set(entries.flatMap(([name, { instances = [] }]) => [name, ...instances]));
}

function withStartHints(
  units: readonly DirectoryUnit[],
  stated: ReadonlySet<string>,
  hasProblems: boolean,
): DirectoryUnit[] {
  const hints = startHintsOf(units, (name) => stated.has(name));
  return units.map((unit) => {
    const startHint = hints.get(unit.name);
    // A file that could not be read may be the one that needs the job.
    if (hasProblems && startHint === 'unused-job') return unit;
    return startHint === undefined ? unit : { ...unit, startHint };
  });
}

type NamedFile = UnitFile & { readonly name: string };

/**
 * Returns a function that gives the desired state of a unit that muster.yaml does not mention:
 * `loaded` if a timer, socket or path starts it, `inactive` for a template, and else `launched`.
 */
function defaultDesiredStates(units: readonly NamedFile[]): (unit: NamedFile) => DesiredState {
  const names = new Set(units.map(({ name }) => name));
  const triggered = new Set(
    units
      .map(unitStartedBy)
      .filter((name) => name !== null)
      .map((name) => (names.has(name) ? name : templateOrName(name))),
  );
  return (unit) => {
    const isTriggered = triggered.has(unit.name);
    if (!parseUnitName(unit.name).isTemplate) return isTriggered ? 'loaded' : 'launched';
    return isTriggered && canLoadTemplate(unit) ? 'loaded' : 'inactive';
  };
}

/** Only a global template can be loaded on machines, where systemd starts its instances. */
function canLoadTemplate(template: NamedFile): boolean {
  return parseRequirements(template, template.name).requirements.isGlobal;
}

function unitStartedBy(unit: NamedFile): string | null {
  const { prefix, stem, type, isTemplate } = parseUnitName(unit.name);
  if (isTemplate) return null;
  const orDefault = (named: string | null | undefined): string =>
    expandSpecifiers(named ?? `${stem}.service`, unit.name);
  // systemd ignores every Unit= but the first.
  if (type === 'timer') return orDefault(optionValues(unit, 'Timer', 'Unit')[0]);
  if (type === 'path') return orDefault(optionValues(unit, 'Path', 'Unit')[0]);
  if (type !== 'socket') return null;
  const accepts = isSystemdTrue(lastOption(unit, 'Socket', 'Accept'));
  return accepts ? `${prefix}@.service` : orDefault(lastOption(unit, 'Socket', 'Service'));
}
