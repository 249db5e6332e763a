import { hash } from 'node:crypto';
import { hideUrlSecrets } from '../text/hide-credentials.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { hostPathsInUnitFile } from './host-paths.ts';
import { isDigest } from './manifest.ts';

/** A file, folder or URL that is shipped with a unit: a `Files=` line, or a relative host path. */
export interface FileSource {
  /** The index of the source's line in `UnitFile.options`. */
  readonly index: number;
  /** `Files`, or the option that has the relative path. */
  readonly option: string;
  /** An https URL or a path. A relative path starts at the file that contains the line. */
  readonly source: string;
  readonly isUrl: boolean;
  /** The mount point, with specifiers unexpanded. Null for a relative host path, which has none. */
  readonly destination: string | null;
  readonly sha256: string | null;
  /** The folder of the archive to take, '' for all of it. Null if the source is not unpacked. */
  readonly unpack: string | null;
  /** The CPU architecture for which the source is meant, or null for all machines. */
  readonly architecture: string | null;
}

interface ParsedFileSources {
  /** The sources of `Files=` come first. Lines that are replaced or have a problem are left out. */
  readonly sources: readonly FileSource[];
  readonly problems: readonly string[];
}

export const maxSources = 32;

/** systemd's names for the architectures on which Node runs. */
const architectures = [
  'x86-64',
  'arm64',
  'arm',
  'x86',
  'ppc64-le',
  's390x',
  'riscv64',
  'loongarch64',
];

const example = 'an example is Files=../dist:/opt/shop';

/** Reads a unit's `Files=` sources. The result is the same for a template and its instances. */
export function readFileSources(file: UnitFile): ParsedFileSources {
  const byPlace = new Map<string, FileSource>();
  let problems: string[] = [];
  for (const [index, { section, name, value }] of file.options.entries()) {
    if (section !== 'X-Fleet' || name !== 'Files') continue;
    if (value === '') {
      byPlace.clear();
      problems = [];
      continue;
    }
    const read = readLine(value.replace(/^"([^"]*)"$/, '$1'), index);
    if (typeof read === 'string') problems.push(`Files=${hideUrlSecrets(value)} ${read}`);
    else byPlace.set(`${read.architecture} ${read.destination}`, read);
  }
  for (const { index, option, path, isRelative } of hostPathsInUnitFile(file)) {
    if (!isRelative || byPlace.has(path)) continue;
    if (path.includes('%')) {
      problems.push(
        `${option}=${file.options[index]?.value} has a specifier in a relative path: bring its folder with Files=, and name a path below that destination`,
      );
    } else {
      byPlace.set(path, { index, option, source: path, isUrl: false, destination: null, ...plain });
    }
  }
  if (byPlace.size > maxSources) {
    problems.push(`Files= names ${byPlace.size} sources; the maximum is ${maxSources}`);
  }
  return { sources: [...byPlace.values()], problems };
}

/** Returns a source's name: its destination, or else its path. Architectures share the name. */
export function fileSourceName({ destination, source }: FileSource): string {
  return destination ?? source;
}

/** Matches the URL of a package in the npm registry, which is all that a cluster downloads itself. */
export const npmTarballUrl =
  /^https:\/\/registry\.npmjs\.org\/(?:@\w[\w.-]*\/)?\w[\w.-]*\/-\/\w[\w.+-]*\.tgz$/;

/** Returns a cache key for a download. It omits the URL, which may be re-signed or hold a token. */
export function downloadKey({ sha256, unpack }: Pick<FileSource, 'sha256' | 'unpack'>): string {
  return hash('sha256', JSON.stringify([sha256, unpack]));
}

type Options = Pick<FileSource, 'sha256' | 'unpack' | 'architecture'>;
const plain: Options = { sha256: null, unpack: null, architecture: null };

/** Parses a `Files=` value. On error, returns the problem as a phrase to follow the line. */
function readLine(line: string, index: number): FileSource | string {
  const [, source, place, list] = /^(.+):(\/(?!\/)[^:]*|%[^:]*)(?::([^:]*))?$/.exec(line) ?? [];
  if (source === undefined || place === undefined) {
    return `is not SOURCE:DESTINATION with an absolute destination; ${example}`;
  }
  const destination = place.replace(/(?<=.)\/$/, '');
  const options = readOptions(list === undefined ? [] : list.split(','));
  if (typeof options === 'string') return options;
  const isUrl = /^[a-z][a-z0-9+]*:\/\//i.test(source);
  if (!isUrl && source.includes('%'))
    return 'has a specifier in its source; only the destination may';
  const problem = (isUrl ? urlProblem(source, options) : null) ?? destinationProblem(destination);
  return problem ?? { index, option: 'Files', source, isUrl, destination, ...options };
}

function readOptions(words: readonly string[]): Options | string {
  let options = plain;
  for (const word of words) {
    const [, name, value = ''] = /^([^=]*)(?:=(.*))?$/.exec(word) ?? [];
    if (name === 'sha256') {
      if (!isDigest(value.toLowerCase())) return 'needs 64 hex digits after sha256=';
      options = { ...options, sha256: value.toLowerCase() };
    } else if (name === 'unpack') {
      const parts = value.split('/').filter((part) => part !== '' && part !== '.');
      if (parts.includes('..')) return 'names a folder outside of the archive';
      options = { ...options, unpack: parts.join('/') };
    } else if (name === 'arch') {
      if (!architectures.includes(value)) {
        return `names an unknown architecture; systemd's names are ${architectures.join(', ')}`;
      }
      options = { ...options, architecture: value };
    } else {
      return `has the unknown option "${word}"; the options are sha256=, unpack and arch=`;
    }
  }
  return options;
}

function urlProblem(source: string, { sha256 }: Options): string | null {
  if (!source.startsWith('https://') || !URL.canParse(source)) return 'needs a URL with https://';
  const { username, password } = new URL(source);
  if (username + password !== '') {
    return 'has a login in its URL, which every reader could see: put that into ~/.netrc';
  }
  return sha256 === null ? 'needs the checksum of the URL: add :sha256=HEX' : null;
}

function destinationProblem(destination: string): string | null {
  if (destination === '/') return 'cannot replace /: use RootDirectory= for that';
  if (/(?:^|\/)\.{0,2}(?:\/|$)/.test(destination.slice(1))) {
    return 'needs a destination without ".", ".." or empty parts';
  }
  return /[\s"'\\,$\p{Cc}]/u.test(destination)
    ? 'needs a destination without white space, quotes, backslashes, commas or "$"'
    : null;
}
