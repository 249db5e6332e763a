import { pathExpander } from '../files/paths.ts';
import { splitArguments } from '../quadlet/images.ts';
import { joinedPodAndNetworkUnits, unquote } from '../quadlet/stored-text.ts';
import { lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers, parseUnitName } from '../unit-file/unit-name.ts';
import { readUnitListOption } from './option-values.ts';

/** A unit that a unit file depends on. */
export interface UnitDependency {
  readonly unit: string;
  /** The option that causes the dependency, with its value: `RequiresMountsFor=/mnt/nas`. */
  readonly line: string;
}

/** Returns the units in these options of a section. */
export function dependenciesIn(
  file: UnitFile,
  name: string,
  section: string,
  options: readonly string[],
): UnitDependency[] {
  return options.flatMap((option) =>
    readUnitListOption(file, name, section, [option]).map((unit) => {
      return { unit, line: `${option}=${unit}` };
    }),
  );
}

/** Returns the units that systemd starts together with this one, apart from mounts and slices. */
export function unitsPulledIn(file: UnitFile, name: string): string[] {
  return [
    ...readUnitListOption(file, name, 'Unit', ['Wants', 'Requires', 'BindsTo', 'Upholds']),
    ...readUnitListOption(file, name, 'Service', ['Sockets']),
    ...joinedPodAndNetworkUnits(file),
  ];
}

/** Returns the units of `[Install]` that start this one, once it is enabled. */
export function unitsThatEnable(file: UnitFile, name: string): string[] {
  return readUnitListOption(file, name, 'Install', ['WantedBy', 'RequiredBy', 'UpheldBy']);
}

/** Returns the units that systemd starts when this one has failed or succeeded. */
export function handlersOf(file: UnitFile, name: string): string[] {
  return readUnitListOption(file, name, 'Unit', ['OnFailure', 'OnSuccess']).filter(
    (unit) => unit !== name,
  );
}

/**
 * Returns the mount units that systemd requires for this unit, if it has them: those that the file
 * names, and those of its paths and of all directories above them.
 * @see systemd.unit(5), systemd.exec(5) and systemd.mount(5), "Implicit Dependencies"
 */
export function requiredMounts(file: UnitFile, name: string): UnitDependency[] {
  const expand = pathExpander(name);
  const ofPaths = mountedPaths(file).flatMap(({ path, line }) => {
    const expanded = expand(path);
    return expanded.startsWith('/') ? [{ unit: mountUnitName(expanded), line }] : [];
  });
  const named = dependenciesIn(file, name, 'Unit', ['Requires', 'BindsTo']).filter(({ unit }) =>
    unit.endsWith('.mount'),
  );
  return [...ofPaths, ...named].flatMap(withParents).filter(({ unit }) => unit !== name);
}

/** Returns the slice of a unit, and the slices above it. */
export function enclosingSlices(file: UnitFile, name: string): UnitDependency[] {
  const [slice] = ['Service', 'Socket', 'Mount', 'Swap'].flatMap(
    (section) => lastOption(file, section, 'Slice') ?? [],
  );
  if (slice === undefined || !slice.endsWith('.slice')) return [];
  return withParents({ unit: expandSpecifiers(slice, name), line: `Slice=${slice}` });
}

function mountedPaths(file: UnitFile): { path: string; line: string }[] {
  const paths = (section: string, option: string, pathsIn: (value: string) => string[]) =>
    optionValues(file, section, option)
      .flatMap(pathsIn)
      .map((path) => ({ path, line: `${option}=${path}` }));
  const whole = (value: string): string[] => [value];
  const source = (value: string): string[] => [unquote(value).replace(/:.*/s, '')];
  return [
    ...paths('Unit', 'RequiresMountsFor', splitArguments),
    // With a leading `-`, the path is not absolute, and systemd does not require its mount either.
    ...paths('Service', 'WorkingDirectory', whole),
    ...paths('Service', 'RootDirectory', whole),
    ...paths('Service', 'RootImage', whole),
    ...optionValues(file, 'Service', 'StateDirectory')
      .flatMap(splitArguments)
      .map((word) => ({ path: `%S/${word.replace(/:.*/s, '')}`, line: `StateDirectory=${word}` })),
    ...paths('Container', 'Volume', source),
    ...paths('Pod', 'Volume', source),
    ...paths('Mount', 'Where', whole),
    ...paths('Mount', 'What', whole),
  ];
}

/** The name of a mount or slice is a path with dashes, so `a-b.slice` lies in `a.slice`. */
export function withParents({ unit, line }: UnitDependency): UnitDependency[] {
  const { stem, type } = parseUnitName(unit);
  const parts = stem.split('-');
  return parts.map((_, i) => ({ unit: `${parts.slice(0, i + 1).join('-')}.${type}`, line }));
}

/** Like `systemd-escape --path --suffix=mount`. */
function mountUnitName(path: string): string {
  const escaped = path
    .slice(1)
    .replace(/^\.|[^\w:./]/gu, (character) =>
      Buffer.from(character).toString('hex').replace(/../g, '\\x$&'),
    );
  return `${escaped.replaceAll('/', '-')}.mount`;
}

/**
 * musterd lists in this section the mounts of a project that a unit requires. The agent starts the
 * unit only when they have reached its machine.
 */
export const awaitedMountsSection = 'X-Mounts';

export function awaitedMountsOf(file: UnitFile): readonly string[] {
  return optionValues(file, awaitedMountsSection, 'Unit');
}
