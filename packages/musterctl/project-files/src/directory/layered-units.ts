import { quadletTypeOf } from '@muster/core/quadlet/file-names';
import { closestWordWithin } from '@muster/core/text/suggestions';
import { maxUnitsPerRequest } from '@muster/core/unit-file/size-limits';
import {
  isUnitType,
  parseUnitName,
  templateOf,
  templateOrName,
} from '@muster/core/unit-file/unit-name';
import {
  compareByCodeUnit,
  fullUnitName,
  guessIntendedUnitName,
  hasUnitType,
} from './file-names.ts';
import type { DirectoryLayer, LayerFile } from './list-layer.ts';
import type { ProjectSettings, MusterYamlUnitEntry } from './parse-settings.ts';
import { DirectorySizeError } from './problems.ts';
import type { ProblemCallback } from './problems.ts';
import { isVolumeOrNetwork } from './quadlet-files.ts';

/** A unit, and the files that make it up. */
export interface LayeredUnit {
  readonly name: string;
  /** The path of the unit file, or of the template if the instance has no file of its own. */
  readonly path: string;
  /** The drop-in paths in merge order. Instances without their own share the template's array. */
  readonly dropIns: readonly string[];
  readonly setting: MusterYamlUnitEntry | undefined;
}

/**
 * Decides which units there are, and which files count for each. Later layers have precedence.
 * @returns the units, sorted by name
 * @throws {DirectorySizeError}
 */
export function resolveLayeredUnits(
  layers: readonly DirectoryLayer[],
  allSettings: readonly ProjectSettings[],
  report: ProblemCallback,
): LayeredUnit[] {
  const files = new Map(layers.flatMap(({ units }) => [...units]));
  const everySetting = allSettings.flatMap(({ units }) => [...units]);
  const settings = new Map(everySetting);
  const names = new Set([...files.keys(), ...namesIn([...settings])]);
  if (names.size > maxUnitsPerRequest) {
    const paths = layers.map(({ path }) => path).join(', ');
    throw new DirectorySizeError(paths, `there are more than ${maxUnitsPerRequest} units`);
  }
  const suggestion = suggester(files);
  for (const [name, { place }] of settings) {
    if (fileFor(name, files) !== undefined) continue;
    const message = `there is no unit file for ${name}${suggestion(name)}`;
    report({ kind: 'invalid', ...place, message });
  }
  // Instances from all layers count, so that scaling down does not orphan their drop-ins.
  const known = new Set([...files.keys(), ...namesIn(everySetting)]);
  for (const [name, { path }] of layers.flatMap(({ dropIns }) => [...dropIns])) {
    const message = known.has(name) ? null : whyUnused(name, files, suggestion);
    if (message !== null) report({ kind: 'unused', path, line: null, message });
  }
  const lists = new Map<string, readonly string[]>();
  const dropInsOf = (name: string): readonly string[] => {
    const owner = layers.some(({ dropIns }) => dropIns.has(name)) ? name : templateOrName(name);
    return lists.getOrInsertComputed(owner, () => dropInsFor(owner, layers));
  };
  return [...names].sort(compareByCodeUnit).flatMap((name) => {
    const file = fileFor(name, files);
    if (file === undefined || file.type === 'masked' || file.type === 'refused') return [];
    return {
      name,
      path: file.path,
      dropIns: dropInsOf(name),
      setting: settings.get(name),
    };
  });
}

type Files = ReadonlyMap<string, LayerFile>;

function namesIn(settings: readonly (readonly [string, MusterYamlUnitEntry])[]): string[] {
  return settings.flatMap(([name, { instances = [] }]) => [name, ...instances]);
}

/** Finds a unit's file. A link to a template resolves to the template of the last layer. */
function fileFor(name: string, files: Files): LayerFile | undefined {
  const own = files.get(name);
  if (own !== undefined && own.type !== 'instance') return own;
  return files.get(templateOrName(name)) ?? own;
}

/**
 * Returns a unit's drop-ins, sorted by file name. As in systemd, a drop-in hides one of the same
 * name in an earlier layer, and within a layer the instance's drop-in hides the template's.
 */
function dropInsFor(name: string, layers: readonly DirectoryLayer[]): string[] {
  const owners = [templateOf(name), name].filter((owner) => owner !== null);
  const byName = new Map(
    layers.flatMap(({ dropIns }) =>
      owners.flatMap((owner) => [...(dropIns.get(owner)?.files ?? [])]),
    ),
  );
  return [...byName]
    .filter(([, { type }]) => type === 'file')
    .sort(([a], [b]) => compareByCodeUnit(a, b))
    .map(([, { path }]) => path);
}

const hostDropInAdvice =
  ": if that unit is the host's, move them to /etc/systemd/system of the machines";

/** Explains why a directory `NAME.d` has no effect. Null if it is unrelated, like `conf.d`. */
function whyUnused(
  name: string,
  files: Files,
  suggestion: (name: string) => string,
): string | null {
  const isType = isUnitType(name) || (!name.includes('.') && quadletTypeOf(`.${name}`) !== null);
  if (isType || (hasUnitType(name) && parseUnitName(name).prefix.endsWith('-'))) {
    return 'drop-ins for several units are not supported: link the file into the directory NAME.d of each unit';
  }
  if (isVolumeOrNetwork(name)) return `there is no file ${name} for these drop-ins`;
  if (!hasUnitType(name)) {
    const intended = guessIntendedUnitName(name) ?? `${name}.service`;
    return fileFor(fullUnitName(intended), files) === undefined
      ? null
      : `it is not read: rename it to ${intended}.d`;
  }
  return fileFor(name, files) === undefined
    ? `there is no unit ${name} for these drop-ins${suggestion(name) || hostDropInAdvice}`
    : `there is no instance ${name} for these drop-ins: ask for it in muster.yaml`;
}

/** Creates "did you mean" hints. Each scans all files, so only the first 20 mistakes get one. */
function suggester(files: Files): (name: string) => string {
  let left = 20;
  return (name) => {
    left -= 1;
    const near = left < 0 ? null : closestWordWithin(templateOrName(name), files.keys(), 2);
    return near === null ? '' : `; did you mean ${near}?`;
  };
}
