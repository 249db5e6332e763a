import { join } from 'node:path';
import { quadletTypeOf, unsupportedQuadletReason } from '@muster/core/quadlet/file-names';
import { tryOrNull } from '@muster/core/runtime/errors';
import { describeFsError } from '@muster/core/runtime/file-problem';
import { decodeLeniently } from '@muster/core/text/decode-text';
import { isUnitType, templateOf } from '@muster/core/unit-file/unit-name';
import { maxFileBytes } from '../disk/read-file.ts';
import {
  compareByCodeUnit,
  guessIntendedUnitName,
  hasUnitType,
  musterYamlFileName,
  unitNameOf,
} from './file-names.ts';
import { maxDirectoryEntries } from './file-tree.ts';
import type { DirectoryEntry, FileSystemReader, LinkTarget } from './file-tree.ts';
import type { ProblemCallback } from './problems.ts';
import { isVolumeOrNetwork } from './quadlet-files.ts';
import { readTextOrReport, unreadableFileProblem } from './read-text.ts';
import { subdirectoryHint } from './subdirectory-hint.ts';

export interface LayerFile {
  readonly path: string;
  /**
   * A `masked` file links to /dev/null, and an `instance` links to its own template. A `refused`
   * file must not be read, because of a problem that has already been reported.
   */
  readonly type: 'file' | 'masked' | 'instance' | 'refused';
}

/** The unit files of one directory. Several directories are stacked, and later ones override. */
export interface DirectoryLayer {
  readonly path: string;
  /** The unit files by unit name. Quadlet volumes and networks are keyed by file name. */
  readonly units: ReadonlyMap<string, LayerFile>;
  /** The drop-in directories, keyed by their name without `.d`. */
  readonly dropIns: ReadonlyMap<string, DropInDirectory>;
  /** The links in `NAME.wants` and `NAME.requires`, keyed by their path within the directory. */
  readonly links: ReadonlyMap<string, DependencyLink>;
  /** The path of muster.yaml. */
  readonly settings: string | null;
}

/** A link `OWNER.wants/UNIT` or `OWNER.requires/UNIT`. */
export interface DependencyLink {
  readonly path: string;
  readonly owner: string;
  readonly option: 'Wants' | 'Requires';
  readonly unit: string;
  /** Whether it leads to /dev/null, which takes the link of an earlier layer away. */
  readonly isMasked: boolean;
}

interface DropInDirectory {
  readonly path: string;
  /** The drop-ins, keyed by file name. */
  readonly files: ReadonlyMap<string, LayerFile>;
}

export interface DirectoryReadContext {
  readonly tree: FileSystemReader;
  readonly report: ProblemCallback;
  /** Whether links that leave the repository are followed. They are reported either way. */
  readonly followsAllLinks: boolean;
}

type Entry = DirectoryEntry & { readonly path: string };

const linkDirectorySuffix = /\.(?:wants|requires)$/;
const composeFileName = /compose.*\.ya?ml$/;
const composeAdvice = 'to deploy a Compose file, name it after "musterctl apply"';

/** Finds the unit files, drop-ins and muster.yaml of a directory. Other files are ignored. */
export function listDirectoryLayer(
  directory: string,
  reading: DirectoryReadContext,
): DirectoryLayer {
  const units = new Map<string, LayerFile>();
  const dropIns = new Map<string, DropInDirectory>();
  const links = new Map<string, DependencyLink>();
  let settings: string | null = null;
  const entries = list(directory, reading);
  for (const entry of entries ?? []) {
    const { name, path } = entry;
    if (isOfOtherProgram(entry, reading)) continue;
    const unsupported = unsupportedQuadletReason(name);
    if (name === musterYamlFileName) {
      if (fileOf(entry, reading).type === 'file') settings = path;
    } else if (unsupported !== null) {
      reading.report({ kind: 'invalid', path, line: null, message: unsupported });
    } else if (isVolumeOrNetwork(name)) {
      units.set(name, fileOf(entry, reading));
    } else if (hasUnitType(name)) {
      const unit = unitNameOf(name);
      const other = units.get(unit);
      if (other !== undefined) {
        const message = `${other.path} is the unit ${unit} as well: remove one of them`;
        reading.report({ kind: 'invalid', path, line: null, message });
      }
      units.set(unit, fileOf(entry, reading));
    } else if (name.endsWith('.d') && entry.type !== 'file') {
      const stem = name.slice(0, -2);
      if (hasUnitType(stem) || isVolumeOrNetwork(stem) || isUnitType(stem)) {
        const owner = hasUnitType(stem) ? unitNameOf(stem) : stem;
        const files = listDropIns(entry, reading);
        // Merge the drop-ins, because a unit can have both web.container.d and web.service.d.
        for (const [file, other] of dropIns.get(owner)?.files ?? []) {
          const message = `its ${file} is hidden by ${other.path}: rename one of them`;
          if (files.has(file)) reportUnused(entry, message, reading);
          files.set(file, other);
        }
        // Empty directories are ignored, because git does not track them.
        if (files.size > 0) dropIns.set(owner, { path, files });
      } else dropIns.set(stem, { path, files: new Map() });
    } else if (entry.type === 'directory' && hasUnitType(name.replace(linkDirectorySuffix, ''))) {
      for (const link of listLinks(entry, reading)) links.set(`${name}/${link.unit}`, link);
    } else checkOtherFile(entry, reading);
  }
  const hasDropIns = dropIns.values().some(({ files }) => files.size > 0);
  if (entries !== null && units.size + links.size === 0 && !hasDropIns && settings === null) {
    const hint =
      subdirectoryHint([directory], reading.tree) +
      (entries.some(({ name }) => composeFileName.test(name)) ? `; ${composeAdvice}` : '');
    const message = `it has no unit file, drop-in or ${musterYamlFileName}${hint}`;
    reading.report({ kind: 'empty', path: directory, line: null, message });
  }
  return { path: directory, units, dropIns, links, settings };
}

/** Detects unrelated files with a Quadlet extension, such as `meson.build` or `manual.pod`. */
function isOfOtherProgram({ name, type, path }: Entry, { tree }: DirectoryReadContext): boolean {
  if (quadletTypeOf(name.toLowerCase()) === null && unsupportedQuadletReason(name) === null)
    return false;
  if (type !== 'file' || name.endsWith('.container')) return type === 'directory';
  try {
    // A unit in a wrong encoding has to be recognized too, so that it is refused and not skipped.
    const text = decodeLeniently(tree.read(path, maxFileBytes)).replace(/[\0\uFEFF\uFFFD]/g, '');
    return /^[^\s#;]/m.test(text) && !/^[ \t]*\[[A-Z]/m.test(text);
  } catch (error) {
    // An I/O error may hide a real unit, whereas a file over the size limit is not one.
    return Reflect.get(Object(error), 'errno') === undefined;
  }
}

function listDropIns(directory: Entry, reading: DirectoryReadContext): Map<string, LayerFile> {
  const files = new Map<string, LayerFile>();
  const target = resolve(directory, reading);
  if (target === null) return files;
  if (target.type !== 'directory') {
    const advice = 'to take a drop-in away, link that file to /dev/null';
    reportUnused(directory, `it is not a directory: ${advice}`, reading);
    return files;
  }
  for (const entry of list(directory.path, reading) ?? []) {
    if (entry.name.endsWith('.conf')) files.set(entry.name, fileOf(entry, reading));
    // Report a drop-in without `.conf`, unless it is a backup such as 10-limits.conf.orig.
    else if (!/\.conf(?:~|\.(?!txt$))/.test(entry.name) && hasUnitSection(entry, reading)) {
      reportUnused(entry, 'the name of a drop-in has to end in .conf', reading);
    }
  }
  return files;
}

/** As in systemd, only the name of a link counts. It often leads to /etc/systemd/system. */
function listLinks(directory: Entry, reading: DirectoryReadContext): DependencyLink[] {
  const owner = unitNameOf(directory.name.replace(linkDirectorySuffix, ''));
  const option = directory.name.endsWith('.wants') ? 'Wants' : 'Requires';
  const entries = (list(directory.path, reading) ?? []).filter(({ name }) => hasUnitType(name));
  return entries.flatMap((entry) => {
    const { name, path, type } = entry;
    if (type !== 'link') {
      reportUnused(
        entry,
        `systemd reads only links here: replace it with a link to ../${name}`,
        reading,
      );
      return [];
    }
    const isMasked = tryOrNull(() => reading.tree.follow(path))?.type === 'null-device';
    return { path, owner, option, unit: unitNameOf(name), isMasked };
  });
}

/** Reports a misnamed file. Silently ignoring it would look as if its unit had been removed. */
function checkOtherFile(entry: Entry, reading: DirectoryReadContext): void {
  const { name, type } = entry;
  const intended = type === 'directory' ? null : guessIntendedUnitName(name);
  if (/^muster\.ya?ml(?:\.txt)?$/i.test(name)) {
    reportUnused(entry, `it is not read: rename it to ${musterYamlFileName}`, reading);
  } else if (hasUnitType(name.replace(/\.(?:wants|requires|upholds)$/, ''))) {
    const advice = 'name the units in Wants=, Requires= or Upholds=';
    reportUnused(
      entry,
      `only directories NAME.wants and NAME.requires are read: ${advice}`,
      reading,
    );
  } else if (intended !== null) {
    // Short types resemble unrelated extensions (.path, .patch), so check the content too.
    if (!intended.endsWith('.service') && !hasUnitSection(entry, reading)) return;
    const message = `its name does not end in the type of a unit: rename it to ${intended}`;
    reportUnused(entry, message, reading);
  }
}

function hasUnitSection({ type, path }: Entry, { tree }: DirectoryReadContext): boolean {
  if (type !== 'file') return false;
  const [first = ''] = /^[ \t]*[^\s#;].*/m.exec(readTextOrReport(tree, path, () => {}) ?? '') ?? [];
  const section = /^\s*\[([\w-]+)\]/.exec(first)?.[1] ?? '';
  return (
    ['Unit', 'Install', 'X-Fleet', 'Container'].includes(section) ||
    isUnitType(section.toLowerCase())
  );
}

function fileOf(entry: Entry, reading: DirectoryReadContext): LayerFile {
  const { name, path } = entry;
  const target = resolve(entry, reading);
  if (target === null) return { path, type: 'refused' };
  if (target.type === 'null-device') return { path, type: 'masked' };
  if (isInstanceLink(name, target)) return { path, type: 'instance' };
  if (target.type === 'file') return { path, type: 'file' };
  reportUnused(entry, 'it is not a regular file', reading);
  return { path, type: 'refused' };
}

/** Checks for a link to the instance's template, which may be missing or in another layer. */
function isInstanceLink(name: string, target: LinkTarget): boolean {
  const isFileOrMissing = target.type === 'file' || target.type === 'missing';
  return isFileOrMissing && hasUnitType(name) && target.name === templateOf(name);
}

/** Resolves an entry that may be a link. If that fails, it reports why and returns null. */
function resolve(entry: Entry, reading: DirectoryReadContext): LinkTarget | null {
  const { name, type, path } = entry;
  if (type !== 'link') return { type, name, isOutside: false };
  try {
    const target = reading.tree.follow(path);
    if (target.type === 'missing' && !isInstanceLink(name, target)) {
      reportUnused(entry, 'it is a link to a file that does not exist', reading);
      return null;
    }
    if (!target.isOutside) return target;
    const message =
      'it is a link out of the repository or the given directories: replace it with a copy';
    reading.report({ kind: 'outside', path, line: null, message });
    return reading.followsAllLinks ? target : null;
  } catch (cause) {
    reading.report(unreadableFileProblem(path, cause));
    return null;
  }
}

/** Lists a directory in sorted order, without hidden files and Emacs auto-save files. */
function list(directory: string, { tree, report }: DirectoryReadContext): Entry[] | null {
  try {
    const entries = tree.list(directory);
    if (entries.length > maxDirectoryEntries)
      throw new Error(`it has more than ${maxDirectoryEntries} entries`);
    return entries
      .filter(({ name }) => !/^\.|^#.*#$/.test(name))
      .map((entry) => ({ ...entry, path: join(directory, entry.name) }))
      .sort((a, b) => compareByCodeUnit(a.name, b.name));
  } catch (cause) {
    const problem = unreadableFileProblem(directory, cause);
    const advice = 'name the directory of the project, or run a single file with "musterctl start"';
    const isFile = describeFsError(cause).code === 'ENOTDIR';
    report(isFile ? { ...problem, message: `${problem.message}: ${advice}` } : problem);
    return null;
  }
}

function reportUnused({ path }: Entry, message: string, { report }: DirectoryReadContext): void {
  report({ kind: 'unused', path, line: null, message });
}
