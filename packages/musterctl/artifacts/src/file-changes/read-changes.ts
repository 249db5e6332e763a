import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';
import { collectBytes } from '@muster/core/runtime/collect-bytes';
import { structuredPatch } from 'diff';
import type { ApiClient } from '@muster/client/client';
import type { FileEntry, Manifest } from '@muster/core/files/manifest';
import { selectedFiles, buildSelection } from '@muster/core/files/selection';
import type { Digest } from '@muster/core/model/bundle';
import { inflate } from '@muster/files/stream/inflate';
import { gzipFileStream } from '@muster/files/stream/pack';
import { notIgnoredByGit } from '@muster/project-files/directory/read-commit';
import { mayHoldSecret } from '@muster/files/sources/content-checks';
import type { LocalBundles } from '../files/local-bundle.ts';
import { maxListedFiles } from './change-lines.ts';
import { compareBundles, bundlePairKey } from './compare-bundles.ts';
import type { FileChange, BundleChange, BundleDigestPair } from './compare-bundles.ts';

/** Gives access to a plan's bundles. A bundle that is not local is fetched from the cluster. */
export interface PlanBundleSources {
  readonly local: LocalBundles;
  /** The digests that stand for something that has yet to be built. */
  readonly unbuilt?: ReadonlySet<Digest> | undefined;
  /** The digests that stand for something that has yet to be downloaded. */
  readonly toDownload?: ReadonlySet<Digest> | undefined;
  readonly cluster: Pick<ApiClient, 'bundleManifest' | 'readBundle'>;
  /** Once this aborts, no more requests are made and no more diffs are computed. */
  readonly signal: AbortSignal;
}

const maxDiffBytes = 64 * 1024;

/**
 * Compares the bundles of each distinct pair. It never fails: a plan is decided by digests alone,
 * so an unavailable bundle only means fewer details.
 */
export async function readBundleChanges(
  pairs: readonly BundleDigestPair[],
  access: PlanBundleSources,
): Promise<BundleChange[]> {
  const changes: BundleChange[] = [];
  for (const pair of new Map(pairs.map((each) => [bundlePairKey(each), each])).values()) {
    changes.push(await readChange(pair, access));
  }
  return changes;
}

async function readChange(
  pair: BundleDigestPair,
  access: PlanBundleSources,
): Promise<BundleChange> {
  const { before, after } = pair;
  const unknown = { ...pair, source: null, size: null, comparison: null };
  if (after === null) return unknown;
  if (access.unbuilt?.has(after)) return { ...unknown, isUnbuilt: true };
  if (access.toDownload?.has(after)) return { ...unknown, needsDownload: true };
  const [older, newer] = await Promise.all([
    before === null ? null : manifestOf(before, access),
    manifestOf(after, access),
  ]);
  const source = access.local.get(after)?.label ?? null;
  const known = { ...pair, source, size: newer && { bytes: newer.bytes, files: newer.files } };
  if (newer === null || (older === null && before !== null)) return { ...known, comparison: null };
  const { files, unchanged } = compareBundles(older, newer);
  // Show no diffs without the local source, as in an undo, because any file could be a secret.
  const local = access.local.get(after);
  if (
    older === null ||
    local === undefined ||
    local.isCredential === true ||
    local.isBuilt === true
  )
    return { ...known, comparison: { files, unchanged } };
  const texts = files
    .slice(0, maxListedFiles)
    .filter(mayHaveDiff)
    .map(({ path }) => path);
  const paths = new Set(await notIgnoredByGit(local.path, texts));
  const [olds, news] = await Promise.all([
    readBundleFiles(older, paths, access),
    readBundleFiles(newer, paths, access),
  ]);
  const withDiffs = files.map((file) => {
    const [was, is] = [olds.get(file.path), news.get(file.path)];
    if (was === undefined || is === undefined) return file;
    // Show no diff of a possible secret, which would end up in the journal or in a CI log.
    const names = file.path === '' ? [pair.place, source ?? ''] : [file.path];
    if (names.some((name) => mayHoldSecret(name, was) || mayHoldSecret(name, is))) return file;
    const diff = textDiff(was, is);
    return diff ? { ...file, diff } : file;
  });
  return { ...known, comparison: { files: withDiffs, unchanged } };
}

function mayHaveDiff({ before, after }: FileChange): boolean {
  if (before?.type !== 'file' || after?.type !== 'file') return false;
  return before.sha256 !== after.sha256 && Math.max(before.size, after.size) <= maxDiffBytes;
}

async function manifestOf(digest: Digest, access: PlanBundleSources): Promise<Manifest | null> {
  const { local, cluster, signal } = access;
  const own = local.get(digest)?.manifest;
  if (own !== undefined || signal.aborted) return own ?? null;
  return cluster.bundleManifest(digest, signal).catch(() => null);
}

/** Reads files by path. The result is empty if any is unreadable or fails its checksum. */
export async function readBundleFiles(
  manifest: Manifest,
  paths: ReadonlySet<string>,
  { local, cluster, signal }: PlanBundleSources,
): Promise<Map<string, Buffer>> {
  if (paths.size === 0 || signal.aborted) return new Map();
  const selection = buildSelection(manifest, ({ path }) => paths.has(path));
  const files = selectedFiles(manifest, selection);
  const read = local.get(manifest.digest)?.read;
  try {
    const chunks = read
      ? gzipFileStream(files, read)
      : cluster.readBundle(manifest.digest, selection, signal);
    return await unpack(files, chunks, signal);
  } catch {
    return new Map();
  }
}

async function unpack(
  files: readonly FileEntry[],
  chunks: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<Map<string, Buffer>> {
  const bytes = files.reduce((sum, { size }) => sum + size, 0);
  let rest = await collectBytes(inflate(chunks, files, signal), bytes);
  if (rest === null) return new Map();
  const contents = new Map<string, Buffer>();
  for (const { path, size, sha256 } of files) {
    const content = rest.subarray(0, size);
    if (hash('sha256', content) !== sha256) return new Map();
    contents.set(path, content);
    rest = rest.subarray(size);
  }
  return contents;
}

/** Limits the changed lines, because diff time grows with file length times changed lines. */
const maxEditLength = 500;
const timeout = 500;

/**
 * Returns the lines of a unified diff without context. Each hunk begins with `@@ line N`. Returns
 * null if either content is binary, or if they have too little in common.
 */
function textDiff(before: Buffer, after: Buffer): string[] | null {
  if (![before, after].every((bytes) => isUtf8(bytes) && !bytes.includes(0))) return null;
  const options = { context: 0, maxEditLength, timeout };
  const patch = structuredPatch('', '', before.toString(), after.toString(), '', '', options);
  return patch?.hunks.flatMap(({ newStart, lines }) => [`@@ line ${newStart}`, ...lines]) ?? null;
}
