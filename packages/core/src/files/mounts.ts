import { splitArguments } from '../quadlet/images.ts';
import { quadletTypeIn, unquote } from '../quadlet/stored-text.ts';
import { lastOption, optionValues, parseSystemdBoolean } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { hostPathsInUnitFile } from './host-paths.ts';
import type { HostResolvedPath } from './host-paths.ts';
import { pathBelow } from './paths.ts';
import type { ExpandPath } from './paths.ts';
import { fileSourceName, readFileSources } from './sources.ts';

/** A path inside the bundle of one `Files=` source. */
export interface BundlePath {
  /** The name of the source, as returned by `fileSourceName`. */
  readonly place: string;
  /** The path relative to the root of the bundle, or '' for the root itself. */
  readonly inside: string;
}

/** Something that systemd or podman puts into the file system that a unit sees. */
export interface UnitMount {
  /** The unit file line that causes the mount, as `Option=value`. Null for an implicit mount. */
  readonly line: string | null;
  /** The mount point as the unit sees it, with specifiers expanded. */
  readonly target: string;
  /**
   * What is mounted. `directory` is the host's folder of the same name, as with `StateDirectory=`.
   * `link` means that systemd creates a symlink instead of a mount.
   */
  readonly what: BundlePath | 'folder' | 'file' | 'directory' | 'link';
  /** The expanded source of a bind mount, else ''. With a source, `what` is a bundle or a guess. */
  readonly from?: string;
  /** Only for a line `Files=`: the destination as it is written. */
  readonly destination?: string;
}

/** Where a unit file mounts its bundles and other paths. It is the same for all architectures. */
export interface MountLayout {
  readonly mounts: readonly UnitMount[];
  /** The host paths that lead into bundles. */
  readonly paths: readonly (HostResolvedPath & BundlePath)[];
  /** The entry of `paths` that is the unit's `RootDirectory=` or `RootImage=`, if any. */
  readonly root: (HostResolvedPath & BundlePath) | null;
  /** Finds the bundle that contains an absolute path, as the unit sees it. */
  readonly locate: (path: string) => BundlePath | null;
  readonly expand: ExpandPath;
}

const directoryOptions = {
  RuntimeDirectory: '%t',
  StateDirectory: '%S',
  CacheDirectory: '%C',
  LogsDirectory: '%L',
  ConfigurationDirectory: '%E',
};

export function mountLayoutOf(file: UnitFile, expand: ExpandPath): MountLayout {
  const sources = new Map(
    readFileSources(file).sources.map((each) => [fileSourceName(each), each]),
  );
  const destinations = [...sources.values()].flatMap(({ index, destination }) => {
    if (destination === null) return [];
    const what = { place: destination, inside: '' };
    return { line: optionLineAt(file, index), target: expand(destination), what, destination };
  });
  const locate = (written: string): BundlePath | null => {
    const path = expand(written);
    const found = nearest(destinations, path);
    return found && { ...found.what, inside: pathBelow(found.target, path) ?? '' };
  };
  const paths = hostPathsInUnitFile(file).flatMap((each) => {
    const own = sources.has(each.path) ? { place: each.path, inside: '' } : null;
    const found = each.isRelative ? own : locate(each.path);
    return found === null ? [] : { ...each, ...found };
  });
  if (quadletTypeIn(file) !== null) {
    const mounts = [...destinations, ...containerMounts(file, paths, expand)];
    return { mounts, paths, root: null, locate, expand };
  }
  const root = paths.find(({ option }) => option.startsWith('Root')) ?? null;
  const mounts = [
    // The bundle that provides the root directory is not mounted inside that root again.
    ...destinations.filter(({ destination }) => destination !== root?.place),
    ...serviceMounts(file, expand),
  ];
  if (root?.option === 'RootDirectory') {
    mounts.push({ line: optionLineAt(file, root.index), target: '/', what: root });
    mounts.push(...implied('folder', ['/proc', '/sys', '/dev', '/run']));
  }
  const insideRoot = mounts.filter(({ target }) => target !== '/');
  if (root !== null && nearest(insideRoot, '/etc/hosts') === null)
    mounts.push(...implied('file', ['/etc/hosts']));
  return { mounts, paths, root, locate, expand };
}

/** Returns the mount that contains another mount's mount point, or null if that is on the host. */
export function enclosingMount({ mounts }: MountLayout, { target }: UnitMount): UnitMount | null {
  const others = mounts.filter((each) => each.target !== target);
  return nearest(others, target);
}

export function optionLineAt({ options }: UnitFile, index: number): string {
  return `${options[index]?.name}=${options[index]?.value}`;
}

/** Returns each word of a list in `[Service]`, with its line. */
export function serviceOptionWords(
  file: UnitFile,
  option: string,
): { line: string; word: string }[] {
  return optionValues(file, 'Service', option).flatMap((value) =>
    splitArguments(value).map((word) => ({ line: `${option}=${value}`, word })),
  );
}

/** Returns the last value of a boolean in `[Service]`, or null if it is missing or invalid. */
export function serviceBooleanOption(file: UnitFile, option: string): boolean | null {
  return parseSystemdBoolean(lastOption(file, 'Service', option));
}

/** Whether an option in `[Service]` is set to anything but false, such as `yes` or a mode. */
export function isServiceOptionOn(file: UnitFile, option: string): boolean {
  const value = lastOption(file, 'Service', option);
  return value !== null && parseSystemdBoolean(value) !== false;
}

function nearest<T extends UnitMount>(mounts: readonly T[], path: string): T | null {
  const above = mounts.filter(({ target }) => pathBelow(target, path) !== null);
  return above.sort((a, b) => b.target.length - a.target.length)[0] ?? null;
}

function implied(what: UnitMount['what'], targets: readonly string[]): UnitMount[] {
  return targets.map((target) => ({ line: null, target, what }));
}

function serviceMounts(file: UnitFile, expand: ExpandPath): UnitMount[] {
  type Found = [target: string, what: UnitMount['what'], from?: string];
  const read = (option: string, toMounts: (parts: string[]) => Found[]) =>
    serviceOptionWords(file, option).flatMap(({ line, word }) =>
      toMounts(word.replace(/^-/, '').split(':')).map(([path, what, from = '']) => {
        return { line, target: expand(path), what, from: expand(from) };
      }),
    );
  const hasPrivateTmp = ['PrivateTmp', 'DynamicUser'].some((each) => isServiceOptionOn(file, each));
  return [
    ...['BindPaths', 'BindReadOnlyPaths'].flatMap((option) =>
      read(option, ([from = '', to]) => [[to || from, likelyKind(from), from]]),
    ),
    ...read('TemporaryFileSystem', ([path = '']) => [[path, 'folder']]),
    ...read('MountImages', ([, path = '']) => [[path, 'folder']]),
    ...Object.entries(directoryOptions).flatMap(([option, top]) =>
      read(option, ([name, link]) => {
        const directory: Found = [`${top}/${name}`, 'directory'];
        return link ? [directory, [`${top}/${link}`, 'link']] : [directory];
      }),
    ),
    ...implied('folder', hasPrivateTmp ? ['/tmp', '/var/tmp'] : []),
  ];
}

function containerMounts(
  file: UnitFile,
  paths: MountLayout['paths'],
  expand: ExpandPath,
): UnitMount[] {
  const emptied = new Set<string>();
  const mounts = [...file.options.entries()].reverse().flatMap(([index, option]): UnitMount[] => {
    const { section, name } = option;
    if (section !== 'Container' && section !== 'Pod') return [];
    if (option.value === '') emptied.add(name);
    const found = emptied.has(name) ? null : containerMount(name, unquote(option.value));
    if (found === null) return [];
    const what = paths.find((each) => each.index === index) ?? found.what;
    const [target, from] = [expand(found.target), expand(found.from ?? '')];
    return [{ line: optionLineAt(file, index), target, what, from }];
  });
  const ofPodman = ['/etc/hosts', '/etc/hostname', '/etc/resolv.conf', '/run/.containerenv'];
  return [...mounts.reverse(), ...implied('file', ofPodman)];
}

function containerMount(option: string, value: string): Omit<UnitMount, 'line'> | null {
  const [first = '', second] = value.split(':');
  const field = (names: string): string | undefined =>
    new RegExp(`(?:^|,)(?:${names})=([^,]*)`).exec(value)?.[1];
  if (option === 'Tmpfs') return { target: first, what: 'folder' };
  if (option === 'Volume') {
    if (second === undefined) return { target: first, what: 'folder' };
    return { target: second, what: likelyKind(first), from: first };
  }
  if (option === 'Mount') {
    const from = field('source|src') ?? '';
    return { target: field('target|dst|destination|dest') ?? from, what: likelyKind(from), from };
  }
  if (option !== 'Secret' || field('type') === 'env') return null;
  const target = field('target') ?? value.replace(/,.*/, '');
  return { target: target.startsWith('/') ? target : `/run/secrets/${target}`, what: 'file' };
}

/**
 * Guesses from its name whether a host path is a file. Only the machine knows. Its agent refuses a
 * wrong guess, which the user corrects by creating the mount point in the source.
 */
function likelyKind(path: string): 'file' | 'folder' {
  const isFile =
    /^[/%].*[^/]\.(?!d$)[a-z]+$/i.test(path) ||
    /^\/etc\/(?:group|hostname|hosts|localtime|machine-id|passwd|timezone)$/.test(path) ||
    /^(?:%d|%t\/credstore|\/run\/credstore)\/|\/s?bin\/.|socket$/.test(path);
  return isFile ? 'file' : 'folder';
}
