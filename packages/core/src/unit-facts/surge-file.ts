import { expandNameSpecifiers } from '../files/paths.ts';
import { fleetSection, readUnitListOption, splitWords } from '../options/option-values.ts';
import { embeddedSectionPrefix, quadletTypeIn, unquote } from '../quadlet/stored-text.ts';
import { compileGlob } from '../text/glob.ts';
import { isSystemdTrue, lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import { surgeNameOf, surgePrefix } from '../unit-file/surge-name.ts';
import { parseUnitName } from '../unit-file/unit-name.ts';

/** The options with which a surge copy would stop or displace other units, or hide its failure. */
const omittedOptions: Readonly<Record<string, RegExp>> = {
  [fleetSection]: /^(?:Strategy|Replaces|(?:X-)?Conflicts|Reschedule\w*)$/,
  Unit: /^PropagatesStopTo$/,
  Install: /./,
  'X-Muster': /^SurgeOf$/,
};

const runtimePath = /(?<![\w.])(\/var\/run|\/run|%t)\/([^\s"':;,]+)/g;

/** Matches the text before a network alias in `Network=` or `PodmanArgs=`. */
const beforeAlias = /(?:--network-alias(?:=|\s+)|[:,]alias=)["']?/g;

/** A unit and the version of its file that its surge copy is to run. */
interface SurgeSource {
  readonly name: string;
  readonly hash: string;
  readonly file: UnitFile;
  /** Whether other units follow it by `MachineOf=`, so that the copy needs the same machine. */
  readonly hasFollowers: boolean;
}

/**
 * Derives the file of a surge copy. It has the user, the credentials and the specifiers of the unit
 * itself, but its own runtime directories, container name and network aliases. Pure.
 */
export function deriveSurgeFile({ name, hash, file, hasFollowers }: SurgeSource): UnitFile {
  const expanded = file.options.map((option) =>
    option.section.startsWith(embeddedSectionPrefix)
      ? option
      : { ...option, value: expandNameSpecifiers(name, option.value) },
  );
  const directories = optionValues({ options: expanded }, 'Service', 'RuntimeDirectory')
    .flatMap(splitWords)
    .map((word) => word.replace(/:.*/, ''));
  const isContainer = quadletTypeIn(file) !== null;
  const kept = expanded
    .filter((option) => omittedOptions[option.section]?.test(option.name) !== true)
    .map((option) => ({ ...option, value: surgeValue(option, directories, isContainer) }));
  // A pattern that keeps the instances apart would also keep the copy from its own instance.
  const conflicts = readUnitListOption(file, name, fleetSection, ['X-Conflicts', 'Conflicts'])
    .filter((pattern) => !compileGlob(pattern).matches(name))
    .filter((pattern) => !compileGlob(pattern).matches(surgeNameOf(name)));
  const isTied = hasFollowers && lastOption(file, fleetSection, 'MachineID') === null;
  return {
    options: [
      ...kept,
      ...(isContainer ? [] : serviceOptions(name, file, directories)),
      ...conflicts.map((value) => ({ section: fleetSection, name: 'Conflicts', value })),
      ...(isTied ? [{ section: fleetSection, name: 'MachineOf', value: name }] : []),
      { section: 'X-Muster', name: 'SurgeOf', value: hash },
    ],
  };
}

/** Returns the hash of the file from which the text of a surge copy was derived, or null. */
export function surgeSourceHash(text: string | undefined): string | null {
  return /^\[X-Muster\]\n(?:.+\n)*?SurgeOf=(\w+)$/m.exec(text ?? '')?.[1] ?? null;
}

/** Renames the container and the runtime directories, also where an option has their path. */
function surgeValue(
  { section, name, value }: UnitOption,
  directories: readonly string[],
  isContainer: boolean,
): string {
  if (value === '') return value;
  // podman resolves an alias from the container's start, so its clients would not wait for a check.
  if (name === 'ContainerName' || name === 'NetworkAlias') return surgePrefix + unquote(value);
  if (name === 'Network' || name === 'PodmanArgs')
    return value.replace(beforeAlias, (before) => before + surgePrefix);
  if (name === 'RuntimeDirectory')
    return splitWords(value)
      .map((word) => surgePrefix + word.replace(/:.*/, ''))
      .join(' ');
  return value.replace(runtimePath, (all, root: string, path: string, offset: number) => {
    const isOnHost = !isContainer || section === 'Service' || (name === 'Volume' && offset === 0);
    const isOwn = directories.some((each) => `${path}/`.startsWith(`${each}/`));
    return isOnHost && isOwn ? `${root}/${surgePrefix}${path}` : all;
  });
}

/** Returns the options that show a service its user and its directories under the usual names. */
function serviceOptions(
  unit: string,
  file: UnitFile,
  directories: readonly string[],
): UnitOption[] {
  const option = (name: string, value: string): UnitOption => ({ section: 'Service', name, value });
  const options = directories.map((each) =>
    option('BindPaths', `%t/${surgePrefix}${each}:%t/${each}`),
  );
  if (file.options.some(({ name }) => /^(?:Load|Set|Import)Credential/.test(name))) {
    const usual = `%t/credentials/${unit.replaceAll('\\', '\\\\')}`;
    if (!unit.includes(':'))
      options.push(option('BindReadOnlyPaths', `-%t/credentials/%n:${usual}`));
  }
  // systemd names a dynamic user after the unit's prefix, if that is a valid user name.
  const { prefix } = parseUnitName(unit);
  const isDynamic = isSystemdTrue(lastOption(file, 'Service', 'DynamicUser'));
  const isUnnamed = isDynamic && (lastOption(file, 'Service', 'User') ?? '') === '';
  if (isUnnamed && /^[a-z_][\w-]{0,30}$/i.test(prefix)) options.push(option('User', prefix));
  return options;
}
