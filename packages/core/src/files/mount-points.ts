import { createHash } from 'node:crypto';
import { InvalidInputError } from '../runtime/errors.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import type { ManifestEntry } from './manifest.ts';
import { mountLayoutOf, enclosingMount } from './mounts.ts';
import type { MountLayout, BundlePath, UnitMount } from './mounts.ts';
import { hasSpecifier, joinPaths, pathBelow, pathExpander } from './paths.ts';
import { fileSourceName, readFileSources } from './sources.ts';
import type { FileSource } from './sources.ts';

/** The entries of one bundle, by their paths. */
export type BundleEntriesByPath = ReadonlyMap<string, ManifestEntry>;

type Kind = 'file' | 'folder';

/** The folders that systemd creates in a `RootDirectory=`, and those that a program expects. */
const baseFolders = ['root', 'usr', 'var', 'etc', 'tmp'];
/** Linux follows at most this many symlinks in one path. */
const maxLinks = 40;
const emptySha256 = createHash('sha256').digest('hex');

/**
 * Returns the folders, empty files and links to add to a source's manifest as mount points, which
 * systemd or podman would otherwise create inside the bundle store. For an invalid unit file, it
 * returns those that can be determined.
 * @param entriesOf - lists a source of this file, with or without such entries. It is called only
 *   if something is mounted inside the source.
 * @throws {InvalidInputError} if another entry is in the way; the message begins with the line
 */
export function mountPointsToAdd(
  file: UnitFile,
  source: FileSource,
  entriesOf: (source: FileSource) => readonly ManifestEntry[],
): ManifestEntry[] {
  const { sources } = readFileSources(file);
  const layout = mountLayoutOf(file, pathExpander(null));
  return missingMountPoints(layout, fileSourceName(source), (place) => {
    const lines = sources.filter((each) => fileSourceName(each) === place);
    const chosen = lines.find((each) => each.architecture === source.architecture) ?? lines[0];
    return indexEntriesByPath(entriesOf(chosen ?? source));
  });
}

export function indexEntriesByPath(entries: readonly ManifestEntry[]): BundleEntriesByPath {
  return new Map(entries.map((entry) => [entry.path, entry]));
}

/** Like `mountPointsToAdd`, for the bundle of the source named `place` in a layout. */
export function missingMountPoints(
  layout: MountLayout,
  place: string,
  entriesAt: (place: string) => BundleEntriesByPath,
): ManifestEntry[] {
  const wanted = layout.mounts.flatMap((mount) => {
    const around = enclosingMount(layout, mount);
    if (typeof around?.what !== 'object' || around.what.place !== place) return [];
    const rest = pathBelow(around.target, mount.target) ?? '';
    if (hasSpecifier(rest) || mount.what === 'link') return [];
    return { mount, around, top: around.what.inside, rest: rest.replaceAll('%%', '%') };
  });
  if (wanted.length === 0) return [];
  const own = entriesAt(place);
  const entries = new Map(own);
  const { root } = layout;
  if (root?.option === 'RootDirectory' && root.place === place) addBase(entries, root.inside);
  for (const { mount, around, top, rest } of wanted) {
    const kind = kindOf(mount, entriesAt);
    const path = resolvePathInBundle(entries, top, rest, around.target === '/');
    const problem =
      path === null
        ? 'a link leads out of it'
        : addPath(entries, path, kind, mount.line === null || typeof mount.what === 'object');
    if (problem === null) continue;
    throw new InvalidInputError(
      `${mount.line ?? around.line} needs the ${kind} ${mount.target} in ${place}, where ${problem}`,
    );
  }
  return [...entries.values()].filter(({ path }) => !own.has(path));
}

/**
 * Resolves the path `rest` below the folder `from`, following symlinks. Missing parts are kept.
 * @param isRoot - `from` is the unit's `/`, so that absolute links begin there
 * @returns the path inside the bundle, or null if it leaves `from` or the links form a loop
 */
export function resolvePathInBundle(
  entries: BundleEntriesByPath,
  from: string,
  rest: string,
  isRoot = false,
): string | null {
  const top = from === '' ? '' : resolvePathInBundle(entries, '', from);
  if (top === null) return null;
  const open = rest.split('/');
  let done: string[] = [];
  for (let links = 0, part = open.shift(); part !== undefined; part = open.shift()) {
    if (part === '..' && done.pop() === undefined && !isRoot) return null;
    if (part === '' || part === '.' || part === '..') continue;
    const entry = entries.get(joinPaths(top, ...done, part));
    if (entry?.type !== 'link') {
      done.push(part);
      continue;
    }
    links += 1;
    if (links > maxLinks || (entry.target.startsWith('/') && !isRoot)) return null;
    if (entry.target.startsWith('/')) done = [];
    open.unshift(...entry.target.split('/'));
  }
  return joinPaths(top, ...done);
}

/** Returns whether a bundle path is a file or a folder. Null if it is missing or links outside. */
export function entryKindInBundle(
  entries: BundleEntriesByPath,
  { inside }: Pick<BundlePath, 'inside'>,
): Kind | null {
  const path = resolvePathInBundle(entries, '', inside.replaceAll('%%', '%'));
  const type = path === null ? undefined : entries.get(path)?.type;
  return type === 'file' || type === 'folder' ? type : null;
}

function kindOf({ what }: UnitMount, entriesAt: (place: string) => BundleEntriesByPath): Kind {
  if (typeof what === 'object') return entryKindInBundle(entriesAt(what.place), what) ?? 'folder';
  return what === 'file' ? what : 'folder';
}

/**
 * Adds a mount point and its parent folders. Returns what is in the way, or null.
 * @param isCertain - if false, `kind` is a guess, and an existing entry of any kind is accepted
 */
function addPath(
  entries: Map<string, ManifestEntry>,
  path: string,
  kind: Kind,
  isCertain: boolean,
): string | null {
  const parts = path === '' ? [] : path.split('/');
  for (let depth = 0; depth <= parts.length; depth += 1) {
    const each = parts.slice(0, depth).join('/');
    const isLast = depth === parts.length;
    const type = isLast ? kind : 'folder';
    const found = entries.get(each)?.type;
    if (found === undefined) entries.set(each, emptyEntry(type, each));
    else if (found !== type && (isCertain || !isLast))
      return `${each === '' ? 'the source' : each} is a ${found}`;
  }
  return null;
}

function emptyEntry(type: Kind, path: string): ManifestEntry {
  if (type === 'folder') return { type, path };
  return { type, path, size: 0, sha256: emptySha256, isExecutable: false };
}

/** Adds the folders and links that systemd's base_filesystem_create() would create in a root. */
function addBase(entries: Map<string, ManifestEntry>, inside: string): void {
  const top = resolvePathInBundle(entries, '', inside);
  if (top === null || entries.get(top)?.type !== 'folder') return;
  const addLink = (name: string, target: string | undefined): void => {
    const path = joinPaths(top, name);
    if (target !== undefined && !entries.has(path) && entries.has(joinPaths(top, target)))
      entries.set(path, { type: 'link', path, target });
  };
  for (const name of ['bin', 'lib', 'sbin']) addLink(name, `usr/${name}`);
  const loader = /^(usr\/lib(?:64|\/[^/]+-linux-gnu)?)\/ld(?:-linux-[^/]*64[^/]*|64)\.so\.\d$/;
  const loaders = [...entries.keys()].flatMap(
    (path) => loader.exec(top === '' ? path : (pathBelow(top, path) ?? ''))?.[1] ?? [],
  );
  addLink('lib64', loaders.sort((a, b) => b.length - a.length)[0]);
  for (const path of baseFolders.map((name) => joinPaths(top, name)))
    if (!entries.has(path)) entries.set(path, { type: 'folder', path });
}
