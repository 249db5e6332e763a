import { createHash, hash } from 'node:crypto';
import { posix } from 'node:path';
import { makeManifest, symlinkLeavesBundle, bundleLimits } from '@muster/core/files/manifest';
import type { Manifest, ManifestEntry } from '@muster/core/files/manifest';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { describeFsError } from '@muster/core/runtime/file-problem';
import { formatBytes } from '@muster/core/text/quantities';
import type { FileChunkReader } from '../stream/pack.ts';
import {
  hasWindowsShebang,
  isClusterBackup,
  isEnvFile,
  isLfsPointer,
  libraryTest,
  maxSecretScanBytes,
  secretKindOf,
} from './content-checks.ts';
import { foreignVenvProblem, platformOf, windowsLinkProblem } from './foreign-programs.ts';
import type { ProgramFile } from './foreign-programs.ts';
import { escapeIgnorePattern, parseIgnoreRules } from './ignore-rules.ts';
import type { IgnoreRules } from './ignore-rules.ts';
import { ignoreFileName, isUtf8Name, readChunkBytes } from './listing.ts';
import type { ChunkReader, FileSourceEntry, FileSourceListing, ReadProgress } from './listing.ts';
import { changedWhileReadMessage, displayPath, FileSourceError } from './source-errors.ts';

interface ReadBundleOptions {
  readonly label: string;
  readonly progress: ReadProgress;
  readonly warn: (text: string) => void;
  /** Leaves out the search for secrets and mistakes in files, which a crafted file could make slow. */
  readonly skipsTextChecks?: boolean;
  readonly mayBeEmpty?: boolean;
}

/** A file that is refused unless it is deployed already, which only the caller can find out. */
export interface LikelySecret {
  readonly path: string;
  /** The sentence names the file and the remedy. It has been given to `warn` too. */
  readonly message: string;
}

/** A source whose files have been checked and hashed. */
export interface HashedSource {
  readonly manifest: Manifest;
  readonly label: string;
  /** Reads a file again. It may have changed since the manifest was made. */
  readonly read: FileChunkReader;
  readonly programs: readonly ProgramFile[];
  readonly likelySecrets: readonly LikelySecret[];
  /** Whether a `!NAME` rule in the source's .musterignore names a path. */
  readonly isAllowed: (path: string) => boolean;
}

interface Reading extends ReadBundleOptions {
  readonly listing: FileSourceListing;
  readonly rules: IgnoreRules;
  readonly refusals: SourceErrorCollector;
  readonly programs: ProgramFile[];
}

interface ListedReading extends Reading {
  readonly isInLibrary: (path: string) => boolean;
}

/**
 * Lists, checks and hashes a source. The same files give the same digest from any listing.
 * @throws {FileSourceError}
 */
export async function readBundle(
  listing: FileSourceListing,
  options: ReadBundleOptions,
): Promise<HashedSource> {
  const { label } = options;
  const refusals = new SourceErrorCollector(listing, label, options.warn);
  const programs: ProgramFile[] = [];
  const reading = {
    ...options,
    listing,
    refusals,
    programs,
    rules: await readRules(listing, refusals),
  };
  const listed = await listAll(reading);
  const isInLibrary = libraryTest(listed);
  for (const entry of listed) {
    refusals.check(entry);
    const name = listing.fileName ?? entry.path;
    const isEnv = entry.type === 'file' && isEnvFile(name) && !isInLibrary(name);
    if (isEnv && !reading.rules.isAllowed(name)) refusals.secret(entry.path);
  }
  refusals.assertNone();
  warnOfWindowsLinks(listed, options);
  if (options.mayBeEmpty !== true && listed.every(({ type }) => type === 'folder')) {
    const remedy = `put the files there, and see that ${refusals.rulesFile} does not name them all`;
    throw new FileSourceError(`${label} has no files: ${remedy}`);
  }
  const files = listed.filter(({ type }) => type === 'file');
  const read = await listing.open(files);
  const entries = await hashFiles(files, read, { ...reading, isInLibrary });
  if (listing.kind === 'disk') assertSame(listed, await listAll(reading), label);
  refusals.assertNone();
  for (const { type, path, target } of listed) {
    if (type === 'folder') entries.push({ type, path });
    if (type === 'link') entries.push({ type, path, target });
  }
  return {
    manifest: manifestOf(entries, label),
    label,
    read: readAgain(read, label),
    programs,
    likelySecrets: refusals.likelySecrets,
    isAllowed: (path) => reading.rules.isAllowed(path),
  };
}

/** @throws {FileSourceError} */
export function manifestOf(entries: readonly ManifestEntry[], label: string): Manifest {
  try {
    return makeManifest(entries);
  } catch (error) {
    if (!(error instanceof InvalidInputError)) throw error;
    throw new FileSourceError(`${label} cannot be stored: ${error.message}`);
  }
}

/** Returns the exceeded bundle limit as text, such as `4G`, or null if none is exceeded. */
export function exceededBundleLimit(
  entries: number,
  bytes: number,
  limits: { readonly entries: number; readonly bytes: number } = bundleLimits,
): string | null {
  if (entries > limits.entries) return `${limits.entries} entries`;
  return bytes > limits.bytes ? formatBytes(limits.bytes) : null;
}

async function readRules(
  listing: FileSourceListing,
  { rulesFile }: SourceErrorCollector,
): Promise<IgnoreRules> {
  try {
    return await parseIgnoreRules(listing.rules());
  } catch (cause) {
    throw new FileSourceError(`cannot read ${rulesFile}: ${describeFsError(cause).text}`);
  }
}

async function listAll(reading: Reading): Promise<FileSourceEntry[]> {
  const { listing, rules, label, progress, refusals } = reading;
  const listed: FileSourceEntry[] = [];
  let bytes = 0;
  for (const entry of listing.list(rules.isLeftOut)) {
    // Skip the device nodes of a root file system. systemd mounts its own /dev over them.
    if (entry.type === 'device' && entry.path.startsWith('dev/')) continue;
    listed.push(entry);
    bytes += entry.size;
    const limit = exceededBundleLimit(listed.length, bytes);
    if (limit !== null) {
      const remedy =
        listing.fileName === null ? `, or leave some out in ${refusals.rulesFile}` : '';
      throw new FileSourceError(`${label} has more than ${limit}: divide it${remedy}`);
    }
    if (listed.length % 256 === 0 && progress.isDue)
      await progress.pause(`Listing ${label} (${listed.length} entries)`);
  }
  return listed;
}

let buffer: Buffer | undefined;

async function hashFiles(
  files: readonly FileSourceEntry[],
  read: ChunkReader,
  reading: ListedReading,
): Promise<ManifestEntry[]> {
  const { label, progress, refusals } = reading;
  const total = formatBytes(files.reduce((sum, { size }) => sum + size, 0));
  const entries: ManifestEntry[] = [];
  let done = 0;
  const pause = () => progress.pause(`Reading ${label} (${formatBytes(done)} of ${total})`);
  for (const file of files) {
    const { path, size, isExecutable } = file;
    const end = done + size;
    try {
      let sha256: string;
      if (size < readChunkBytes) {
        const content = whole(file, read);
        done += content.length;
        sha256 = hash('sha256', content);
        checkStart(file, content, reading);
        if (size <= maxSecretScanBytes) checkContent(file, content, reading);
      } else {
        const sum = createHash('sha256');
        for (const piece of read(file, (buffer ??= Buffer.allocUnsafe(readChunkBytes)))) {
          if (done + size === end) checkStart(file, piece, reading);
          sum.update(piece);
          done += piece.length;
          if (progress.isDue) await pause();
        }
        sha256 = sum.digest('hex');
      }
      if (done !== end) throw new FileSourceError(changedWhileReadMessage(label, path));
      entries.push({ type: 'file', path, size, sha256, isExecutable });
    } catch (cause) {
      const { code, text } = describeFsError(cause);
      if (code === '') throw cause;
      refusals.unreadable(path, text);
    }
    if (progress.isDue) await pause();
  }
  return entries;
}

/** Reads a small file into the shared buffer, or into a new one if it takes several reads. */
function whole(file: FileSourceEntry, read: ChunkReader): Buffer {
  buffer ??= Buffer.allocUnsafe(readChunkBytes);
  let [pieces, length] = [0, 0];
  for (const piece of read(file, buffer)) [pieces, length] = [pieces + 1, piece.length];
  return pieces <= 1 ? buffer.subarray(0, length) : Buffer.concat([...read(file)]);
}

/** Makes the checks that need only the first bytes, and so cover files of any size. */
function checkStart(file: FileSourceEntry, start: Uint8Array, reading: Reading): void {
  const { listing, rules, refusals, programs } = reading;
  const platform = platformOf(file, start);
  if (platform !== null) programs.push({ path: file.path, platform });
  const name = listing.fileName ?? file.path;
  if (isClusterBackup(name, start) && !rules.isAllowed(name)) refusals.clusterBackup(file.path);
}

function checkContent(file: FileSourceEntry, content: Buffer, reading: ListedReading): void {
  const { listing, rules, refusals, label, warn } = reading;
  const { path, isExecutable } = file;
  if (isLfsPointer(content)) return refusals.lfsPointer(path);
  if (reading.skipsTextChecks === true) return;
  const venvProblem = foreignVenvProblem(path, content);
  if (venvProblem !== null) warn(`${displayPath(label, path)} ${venvProblem}`);
  if (reading.isInLibrary(path)) return;
  if (isExecutable && hasWindowsShebang(content))
    warn(`${displayPath(label, path)} cannot run, because its lines end with CRLF: convert them`);
  const name = listing.fileName ?? path;
  const kind = secretKindOf(name, content);
  if (kind === null || rules.isAllowed(name)) return;
  if (kind === 'certain') refusals.secret(path);
  else if (kind === 'key') refusals.possibleSecret(path, 'has a private key');
  else if (listing.fileName === null)
    refusals.possibleSecret(path, 'may have secrets', kind === 'login');
}

/** Names only the first, because pnpm makes thousands. */
function warnOfWindowsLinks(listed: FileSourceEntry[], { label, warn }: ReadBundleOptions): void {
  const link = listed.find(({ target }) => windowsLinkProblem(target) !== null);
  if (link) warn(`${displayPath(label, link.path)} ${windowsLinkProblem(link.target)}`);
}

function assertSame(before: FileSourceEntry[], after: FileSourceEntry[], label: string): void {
  const isSame = (a: FileSourceEntry, b: FileSourceEntry | undefined): boolean =>
    a.path === b?.path &&
    a.type === b.type &&
    a.size === b.size &&
    a.stamp === b.stamp &&
    a.target === b.target;
  if (before.length === after.length && before.every((each, i) => isSame(each, after[i]))) return;
  const differing = (some: FileSourceEntry[], others: FileSourceEntry[]) => {
    const byPath = new Map(others.map((each) => [each.path, each]));
    return some.find((each) => !isSame(each, byPath.get(each.path)));
  };
  const changed = differing(before, after) ?? differing(after, before);
  if (changed !== undefined)
    throw new FileSourceError(changedWhileReadMessage(label, changed.path));
}

function readAgain(read: ChunkReader, label: string): FileChunkReader {
  return function* (file) {
    try {
      yield* read(file);
    } catch (cause) {
      const { code, text } = describeFsError(cause);
      if (code === '') throw cause;
      throw new FileSourceError(
        `${displayPath(label, file.path)} cannot be read any more (${text}): run this again when nothing writes to it`,
      );
    }
  };
}

const mostShown = 10;

/** Collects the errors about the entries of one source, each with a suggested fix. */
class SourceErrorCollector {
  readonly likelySecrets: LikelySecret[] = [];
  readonly #listing: FileSourceListing;
  readonly #label: string;
  readonly #warn: (text: string) => void;
  readonly #reasons: string[] = [];
  #hasWarned = false;

  constructor(listing: FileSourceListing, label: string, warn: (text: string) => void) {
    this.#listing = listing;
    this.#label = label;
    this.#warn = warn;
  }

  /** The location of the source's `.musterignore`, for use in messages. */
  get rulesFile(): string {
    const { kind, fileName } = this.#listing;
    if (kind === 'archive' || kind === 'download')
      return `the ${ignoreFileName} inside ${this.#label}`;
    const folder = fileName === null ? this.#label : posix.dirname(this.#label);
    return displayPath(folder, ignoreFileName);
  }

  /** Records an error if the entry cannot be a part of a bundle. */
  check({ path, type, target, problem = '' }: FileSourceEntry): void {
    if (!isUtf8Name(path)) this.#add(path, 'has a name that is not UTF-8', 'rename it');
    else if (type === 'unreadable') this.unreadable(path, problem);
    else if (type === 'submodule') {
      this.#add(path, 'is a submodule, which is not fetched', 'commit its files');
    } else if (type === 'link') {
      if (!isUtf8Name(target))
        this.#add(path, 'is a link to a name that is not UTF-8', 'rename that');
      else if (symlinkLeavesBundle(path, target)) {
        const problem = `is a link to ${target}, outside of the source`;
        // In node_modules, do not suggest ignoring the link, because the program needs the library.
        if (!/(?:^|\/)node_modules\//.test(path))
          this.#add(path, problem, 'replace it with a copy');
        else
          this.#reasons.push(
            `${displayPath(this.#label, path)} ${problem}: copy the project with "pnpm deploy", and remove a link there that leads back to the project itself`,
          );
      }
    } else if (type !== 'file' && type !== 'folder') {
      this.#add(path, `is a ${type}`, path === '' ? 'name a file or a folder' : 'remove it');
    }
  }

  unreadable(path: string, problem: string): void {
    this.#add(path, `cannot be read (${problem})`, 'make it readable');
  }

  lfsPointer(path: string): void {
    const remedy =
      this.#listing.kind === 'disk' ? 'run "git lfs pull"' : 'put the file itself there';
    this.#add(path, 'is only a pointer of Git LFS', remedy);
  }

  clusterBackup(path: string): void {
    const problem = 'is a backup of a cluster, whose keys give root on all its machines';
    this.#add(path, problem, 'keep it somewhere else');
  }

  /** A download is public already, and a source that is one file has been named on purpose. */
  possibleSecret(path: string, problem: string, isLikely = true): void {
    const { kind, fileName } = this.#listing;
    if (kind === 'download') return;
    const rule = escapeIgnorePattern(fileName ?? path);
    const lines = fileName === null ? `"${rule}" or "!${rule}"` : `"!${rule}"`;
    const message = `${displayPath(this.#label, path)} ${problem}, and admins and all machines can read it: use a secret, or write ${lines} into ${this.rulesFile}`;
    this.#warn(message);
    if (isLikely && fileName === null) this.likelySecrets.push({ path, message });
  }

  secret(path: string): void {
    const { kind, fileName } = this.#listing;
    const what = `${displayPath(this.#label, path)} may be a secret`;
    const rule = escapeIgnorePattern(fileName ?? path);
    if (kind !== 'download') {
      const lines = fileName === null ? `"${rule}" or "!${rule}"` : `"!${rule}"`;
      this.#reasons.push(`${what}: use a secret, or write ${lines} into ${this.rulesFile}`);
    } else if (!this.#hasWarned) {
      // Only warn for a download, since the user pinned its checksum and cannot edit it.
      this.#hasWarned = true;
      this.#warn(`${what}, and admins and all machines can read it`);
    }
  }

  /** @throws {FileSourceError} if anything has been refused */
  assertNone(): void {
    if (this.#reasons.length === 0) return;
    const more = this.#reasons.length - mostShown;
    const rest = more > 0 ? [`${this.#label} has ${more} more entries that are refused`] : [];
    throw new FileSourceError(...this.#reasons.toSorted().slice(0, mostShown), ...rest);
  }

  #add(path: string, problem: string, remedy: string): void {
    const rule = escapeIgnorePattern(path).replace(/\uFFFD+/g, '*');
    let advice = path === '' ? remedy : `${remedy}, or write "${rule}" into ${this.rulesFile}`;
    if (this.#listing.kind === 'download')
      advice = 'download it yourself, and name a corrected copy';
    this.#reasons.push(`${displayPath(this.#label, path)} ${problem}: ${advice}`);
  }
}
