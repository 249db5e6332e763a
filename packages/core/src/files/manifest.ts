import { isUtf8 } from 'node:buffer';
import { createHash, hash } from 'node:crypto';
import type { Digest, BundleSize } from '../model/bundle.ts';
import { InvalidInputError, tryOrNull } from '../runtime/errors.ts';

export const bundleLimits = {
  entries: 200_000,
  bytes: 16 * 1024 ** 3,
  manifestBytes: 64 * 1024 ** 2,
  /** Linux allows 4,095 bytes in a path. This leaves room for the prefix of the bundle store. */
  pathBytes: 3_072,
  nameBytes: 255,
} as const;

export interface FileEntry {
  readonly type: 'file';
  readonly path: string;
  readonly size: number;
  /** The checksum of the content, as 64 hex digits. */
  readonly sha256: string;
  readonly isExecutable: boolean;
}

/** `path` is relative to the top of the bundle, whose own entry has the path ''. */
export type ManifestEntry =
  | FileEntry
  | { readonly type: 'folder'; readonly path: string }
  | { readonly type: 'link'; readonly path: string; readonly target: string };

/** The validated listing of a bundle. Only `makeManifest` and `parseManifest` create one. */
export interface Manifest extends BundleSize {
  readonly digest: Digest;
  /** The entries, sorted bytewise by path. The first is the root folder, or the only file. */
  readonly entries: readonly ManifestEntry[];
  /** The form that is hashed, stored and sent: a heading, and one line of JSON for each entry. */
  readonly encoded: Uint8Array;
}

const heading = 'muster tree 1\n';
const entriesPerStep = 2048;
/** A fast path that matches the canonical line of a file whose path needs no escapes. */
const plainFileLine = /\["([fx])","([ !#-[\]-\uffff]*)",(0|[1-9]\d{0,14}),"([0-9a-f]{64})"\]\n/y;
/** A cache, as one transfer reads a manifest several times and a large one takes 1 s to parse. */
const recent = new Map<Digest, WeakRef<Manifest>>();

export function isDigest(text: string): boolean {
  return /^[0-9a-f]{64}$/.test(text);
}

/**
 * Sorts and validates the entries of a bundle, and builds its manifest.
 * @throws {InvalidInputError} with a sentence that names the path inside the bundle
 */
export function makeManifest(entries: readonly ManifestEntry[]): Manifest {
  const sorted = entries.toSorted(byPath);
  const encoded = Buffer.from(heading + sorted.map(lineOf).join(''));
  return checked(sorted, encoded, hash('sha256', encoded));
}

/** Like `makeManifest`, but yields after each short step, so that the caller can do other work. */
export function* makeManifestInSteps(entries: readonly ManifestEntry[]): Generator<void, Manifest> {
  const sorted = yield* sortInSteps(entries);
  const pieces = [Buffer.from(heading)];
  const sum = createHash('sha256').update(heading);
  for (let at = 0; at < sorted.length; at += entriesPerStep) {
    const lines = sorted.slice(at, at + entriesPerStep).map(lineOf);
    const piece = Buffer.from(lines.join(''));
    sum.update(piece);
    pieces.push(piece);
    yield;
  }
  return yield* checkInSteps(sorted, Buffer.concat(pieces), sum.digest('hex'));
}

/** A merge sort. The built-in sort merges two sorted halves in linear time. */
function* sortInSteps(entries: readonly ManifestEntry[]): Generator<void, ManifestEntry[]> {
  yield;
  if (entries.length <= entriesPerStep) return entries.toSorted(byPath);
  const middle = entries.length >> 1;
  const first = yield* sortInSteps(entries.slice(0, middle));
  const second = yield* sortInSteps(entries.slice(middle));
  yield;
  return first.concat(second).sort(byPath);
}

function byPath(a: ManifestEntry, b: ManifestEntry): number {
  return comparePaths(a.path, b.path);
}

/**
 * Parses an untrusted manifest, and checks that no path leaves the bundle or passes through a link.
 * @param encoded - becomes a part of the result, and must not be changed afterwards
 * @param digest - the expected digest
 * @throws {InvalidInputError}
 */
export function parseManifest(encoded: Uint8Array, digest: Digest): Manifest {
  if (hash('sha256', encoded) !== digest) refuse(`the manifest does not have the digest ${digest}`);
  const manifest = recent.get(digest)?.deref() ?? checked(entriesIn(encoded), encoded, digest);
  recent.delete(digest);
  recent.set(digest, new WeakRef(manifest));
  for (const oldest of recent.keys()) if (recent.size > 16) recent.delete(oldest);
  return manifest;
}

/** Orders texts by their bytes in UTF-8, which is the order of their code points. */
export function comparePaths(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  let at = 0;
  while (at < length && a.charCodeAt(at) === b.charCodeAt(at)) at += 1;
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1);
}

function lineOf(entry: ManifestEntry): string {
  const path = JSON.stringify(entry.path);
  if (entry.type === 'folder') return `["d",${path}]\n`;
  if (entry.type === 'link') return `["l",${path},${JSON.stringify(entry.target)}]\n`;
  return `["${entry.isExecutable ? 'x' : 'f'}",${path},${entry.size},"${entry.sha256}"]\n`;
}

/** Parses the entries. Each bundle must have exactly one encoding, so non-canonical lines fail. */
function entriesIn(encoded: Uint8Array): ManifestEntry[] {
  const text = Buffer.from(encoded.buffer, encoded.byteOffset, encoded.length).toString();
  if (!text.startsWith(heading)) refuse('it is not a manifest of a known version');
  if (!isUtf8(encoded) || !text.endsWith('\n')) refuse('the manifest is not in its normal form');
  const entries: ManifestEntry[] = [];
  for (let at = heading.length; at < text.length && entries.length <= bundleLimits.entries;) {
    const end = text.indexOf('\n', at) + 1;
    plainFileLine.lastIndex = at;
    const match = plainFileLine.exec(text);
    if (match === null) {
      const line = text.slice(at, end);
      const entry = entryOf(line, entries.length);
      if (lineOf(entry) !== line) refuse('the manifest is not in its normal form');
      entries.push(entry);
    } else {
      const [, type, path = '', size, sha256 = ''] = match;
      entries.push({ type: 'file', path, size: Number(size), sha256, isExecutable: type === 'x' });
    }
    at = end;
  }
  return entries;
}

function entryOf(line: string, index: number): ManifestEntry {
  // No valid entry is this long, and a long nested line could make the parser use much memory.
  const fields: unknown = line.length < 64 * 1024 ? tryOrNull(() => JSON.parse(line)) : null;
  const [type, path, third, sha256]: readonly unknown[] = Array.isArray(fields) ? fields : [];
  if (typeof path === 'string') {
    if (type === 'd') return { type: 'folder', path };
    if (type === 'l' && typeof third === 'string') return { type: 'link', path, target: third };
    if ((type === 'f' || type === 'x') && typeof third === 'number' && typeof sha256 === 'string') {
      return { type: 'file', path, size: third, sha256, isExecutable: type === 'x' };
    }
  }
  return refuse(`line ${index + 2} of the manifest is not an entry`);
}

function checked(entries: readonly ManifestEntry[], encoded: Uint8Array, digest: Digest): Manifest {
  const steps = checkInSteps(entries, encoded, digest);
  for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
}

function* checkInSteps(
  entries: readonly ManifestEntry[],
  encoded: Uint8Array,
  digest: Digest,
): Generator<void, Manifest> {
  const [top] = entries;
  if (entries.length > bundleLimits.entries)
    refuse(`it has more than ${bundleLimits.entries} entries`);
  if (encoded.length > bundleLimits.manifestBytes) refuse('its paths are longer than 64M in all');
  if (top?.path !== '' || top.type === 'link') refuse('it begins with neither a folder nor a file');
  const folders = new Set<string>();
  let previous: string | null = null;
  let [bytes, files, seen] = [0, 0, 0];
  for (const entry of entries) {
    seen += 1;
    if (seen % entriesPerStep === 0) yield;
    const problem =
      (previous === null ? null : pathProblem(entry.path, previous, folders)) ??
      contentProblem(entry);
    if (problem !== null) refuse(`${JSON.stringify(entry.path.slice(0, 200))} ${problem}`);
    if (entry.type === 'folder') folders.add(entry.path);
    if (entry.type === 'file') [bytes, files] = [bytes + entry.size, files + 1];
    previous = entry.path;
  }
  if (bytes > bundleLimits.bytes) refuse('its files have more than 16G in all');
  return { digest, entries, encoded, bytes, files };
}

function pathProblem(path: string, previous: string, folders: ReadonlySet<string>): string | null {
  const order = comparePaths(previous, path);
  if (order >= 0) return order === 0 ? 'is there twice' : 'is out of order';
  const slash = path.lastIndexOf('/');
  const name = path.slice(slash + 1);
  if (slash === 0 || name === '' || name === '.' || name === '..' || !isText(name)) {
    return 'is not a valid path';
  }
  if (!folders.has(path.slice(0, Math.max(slash, 0)))) return 'is not in a folder of the upload';
  if (isLonger(name, bundleLimits.nameBytes)) {
    return `has a name of more than ${bundleLimits.nameBytes} bytes`;
  }
  return isLonger(path, bundleLimits.pathBytes)
    ? `is longer than ${bundleLimits.pathBytes} bytes`
    : null;
}

function contentProblem(entry: ManifestEntry): string | null {
  if (entry.type === 'folder') return null;
  if (entry.type === 'file') {
    const isValid = Number.isSafeInteger(entry.size) && entry.size >= 0 && isDigest(entry.sha256);
    return isValid ? null : 'has no valid size and checksum';
  }
  const { path, target } = entry;
  if (target === '' || !isText(target) || isLonger(target, bundleLimits.pathBytes))
    return 'is a link without a valid target';
  return symlinkLeavesBundle(path, target)
    ? `is a link to ${JSON.stringify(target)}, outside of it`
    : null;
}

/**
 * Whether a relative symlink points outside of its bundle, and so would mean something else at the
 * destination. This is not a security check, since muster never follows links.
 */
export function symlinkLeavesBundle(path: string, target: string): boolean {
  if (target.startsWith('/')) return false;
  let depth = path.split('/').length - 1;
  for (const part of target.split('/')) {
    if (part === '..') depth -= 1;
    else if (part !== '' && part !== '.') depth += 1;
    if (depth < 0) return true;
  }
  return false;
}

function isText(text: string): boolean {
  return !text.includes('\0') && !/\p{Surrogate}/u.test(text);
}

/** Whether the text exceeds `bytes` in UTF-8. Short texts, at 3 bytes per unit, skip the count. */
function isLonger(text: string, bytes: number): boolean {
  return text.length * 3 > bytes && Buffer.byteLength(text) > bytes;
}

function refuse(problem: string): never {
  throw new InvalidInputError(problem);
}
