import { createHash, hash } from 'node:crypto';
import { formatBytes, InvalidInputError } from '@muster/core';
import { makeManifest, treeLimits } from '@muster/core/files';
import type { Manifest, ManifestEntry } from '@muster/core/files';
import { fileProblem } from '../args/file-problem.ts';
import {
  hasEmbeddedPrivateKey,
  hasWindowsShebang,
  isEnvFile,
  isLfsPointer,
  isPrivateKey,
  maxSecretScanBytes,
} from './content-checks.ts';
import { parseIgnoreRules } from './ignore-rules.ts';
import type { IgnoreRules } from './ignore-rules.ts';
import { readChunkBytes } from './listing.ts';
import type { ChunkReader, ListedFile, SourceListing } from './listing.ts';
import { changedWhileReadMessage, displayPath, SourceError } from './local-tree.ts';
import type { LocalTree } from './local-tree.ts';
import { SourceErrorCollector } from './source-errors.ts';
import type { TransferProgress } from './transfer-progress.ts';

interface ReadTreeOptions {
  readonly label: string;
  readonly progress: TransferProgress;
  readonly warn: (text: string) => void;
}

interface Reading extends ReadTreeOptions {
  readonly listing: SourceListing;
  readonly rules: IgnoreRules;
  readonly refusals: SourceErrorCollector;
}

/**
 * Lists, checks and hashes a source. The same files give the same digest from any listing.
 * @throws {SourceError}
 */
export async function readTree(
  listing: SourceListing,
  options: ReadTreeOptions,
): Promise<LocalTree> {
  const { label } = options;
  const refusals = new SourceErrorCollector(listing, label, options.warn);
  const reading = { ...options, listing, refusals, rules: await readRules(listing, refusals) };
  const listed = await listAll(reading);
  for (const entry of listed) {
    refusals.check(entry);
    if (entry.type === 'file' && isEnvFile(listing.fileName ?? entry.path))
      refuseSecret(entry, reading);
  }
  refusals.assertNone();
  if (listed.every(({ type }) => type === 'folder')) {
    const remedy = `put the files there, and see that ${refusals.rulesFile} does not name them all`;
    throw new SourceError(`${label} has no files: ${remedy}`);
  }
  const files = listed.filter(({ type }) => type === 'file');
  const read = await listing.open(files);
  const entries = await hashFiles(files, read, reading);
  if (listing.kind === 'disk') assertSame(listed, await listAll(reading), label);
  refusals.assertNone();
  for (const { type, path, target } of listed) {
    if (type === 'folder') entries.push({ type, path });
    if (type === 'link') entries.push({ type, path, target });
  }
  return { manifest: manifestOf(entries, label), label, read: readAgain(read, label) };
}

/** @throws {SourceError} */
export function manifestOf(entries: readonly ManifestEntry[], label: string): Manifest {
  try {
    return makeManifest(entries);
  } catch (error) {
    if (!(error instanceof InvalidInputError)) throw error;
    throw new SourceError(`${label} cannot be stored: ${error.message}`);
  }
}

/** Returns the exceeded tree limit as text, such as `4G`, or null if none is exceeded. */
export function exceededTreeLimit(entries: number, bytes: number): string | null {
  if (entries > treeLimits.entries) return `${treeLimits.entries} entries`;
  return bytes > treeLimits.bytes ? formatBytes(treeLimits.bytes) : null;
}

async function readRules(
  listing: SourceListing,
  { rulesFile }: SourceErrorCollector,
): Promise<IgnoreRules> {
  try {
    return await parseIgnoreRules(listing.rules());
  } catch (cause) {
    throw new SourceError(`cannot read ${rulesFile}: ${fileProblem(cause).text}`);
  }
}

async function listAll({
  listing,
  rules,
  label,
  progress,
  refusals,
}: Reading): Promise<ListedFile[]> {
  const listed: ListedFile[] = [];
  let bytes = 0;
  for (const entry of listing.list(rules.isLeftOut)) {
    // Skip the device nodes of a root file system. systemd mounts its own /dev over them.
    if (entry.type === 'device' && entry.path.startsWith('dev/')) continue;
    listed.push(entry);
    bytes += entry.size;
    const limit = exceededTreeLimit(listed.length, bytes);
    if (limit !== null) {
      const remedy =
        listing.fileName === null ? `, or leave some out in ${refusals.rulesFile}` : '';
      throw new SourceError(`${label} has more than ${limit}: divide it${remedy}`);
    }
    if (listed.length % 256 === 0 && progress.isDue)
      await progress.pause(`Listing ${label} (${listed.length} entries)`);
  }
  return listed;
}

let buffer: Buffer | undefined;

async function hashFiles(
  files: readonly ListedFile[],
  read: ChunkReader,
  reading: Reading,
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
        if (size <= maxSecretScanBytes) checkContent(file, content, reading);
      } else {
        const sum = createHash('sha256');
        for (const piece of read(file, (buffer ??= Buffer.allocUnsafe(readChunkBytes)))) {
          sum.update(piece);
          done += piece.length;
          if (progress.isDue) await pause();
        }
        sha256 = sum.digest('hex');
      }
      if (done !== end) throw new SourceError(changedWhileReadMessage(label, path));
      entries.push({ type: 'file', path, size, sha256, isExecutable });
    } catch (cause) {
      const { code, text } = fileProblem(cause);
      if (code === '') throw cause;
      refusals.unreadable(path, text);
    }
    if (progress.isDue) await pause();
  }
  return entries;
}

/** Reads a small file into the shared buffer, or into a new one if it takes several reads. */
function whole(file: ListedFile, read: ChunkReader): Buffer {
  buffer ??= Buffer.allocUnsafe(readChunkBytes);
  let [pieces, length] = [0, 0];
  for (const piece of read(file, buffer)) [pieces, length] = [pieces + 1, piece.length];
  return pieces <= 1 ? buffer.subarray(0, length) : Buffer.concat([...read(file)]);
}

function checkContent(file: ListedFile, content: Buffer, reading: Reading): void {
  if (isLfsPointer(content)) reading.refusals.lfsPointer(file.path);
  else if (isPrivateKey(file.path, content)) refuseSecret(file, reading);
  else if (file.isExecutable && hasWindowsShebang(file.path, content))
    reading.warn(
      `${displayPath(reading.label, file.path)} cannot run, because its lines end with CRLF: convert them`,
    );
  else if (
    hasEmbeddedPrivateKey(file.path, content) &&
    !reading.rules.isAllowed(reading.listing.fileName ?? file.path)
  )
    reading.warn(
      `${displayPath(reading.label, file.path)} has a private key, which admins and all machines can read: keep it in "musterctl credential"`,
    );
}

function refuseSecret({ path }: ListedFile, { listing, rules, refusals }: Reading): void {
  if (!rules.isAllowed(listing.fileName ?? path)) refusals.secret(path);
}

function assertSame(
  before: readonly ListedFile[],
  after: readonly ListedFile[],
  label: string,
): void {
  const isSame = (a: ListedFile, b: ListedFile | undefined): boolean =>
    a.path === b?.path &&
    a.type === b.type &&
    a.size === b.size &&
    a.stamp === b.stamp &&
    a.target === b.target;
  if (before.length === after.length && before.every((each, i) => isSame(each, after[i]))) return;
  const differing = (
    some: readonly ListedFile[],
    others: readonly ListedFile[],
  ): ListedFile | undefined => {
    const byPath = new Map(others.map((each) => [each.path, each]));
    return some.find((each) => !isSame(each, byPath.get(each.path)));
  };
  const changed = differing(before, after) ?? differing(after, before);
  if (changed !== undefined) throw new SourceError(changedWhileReadMessage(label, changed.path));
}

function readAgain(read: ChunkReader, label: string): LocalTree['read'] {
  return function* (file) {
    try {
      yield* read(file);
    } catch (cause) {
      const { code, text } = fileProblem(cause);
      if (code === '') throw cause;
      throw new SourceError(
        `${displayPath(label, file.path)} cannot be read any more (${text}): run this again when nothing writes to it`,
      );
    }
  };
}
