import { createHash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { formatBytes } from '@muster/core/text/quantities';
import { listTarArchive } from './archive-listing.ts';
import { ignoreFileName } from './listing.ts';
import type { ReadProgress } from './listing.ts';
import { readBundle } from './read-bundle.ts';
import type { HashedSource } from './read-bundle.ts';
import { FileSourceError, tooLargeError } from './source-errors.ts';
import type { SpoolFile } from './spool.ts';

interface PackageOptions {
  readonly label: string;
  readonly sha256: string;
  /** The folder to extract, or '' for the whole archive. */
  readonly folder: string;
  /** Holds the contents for as long as the result is read. */
  readonly spool: SpoolFile;
  readonly signal: AbortSignal;
}

/** Node.js has about 55 MB, which unpack to 210 MB in 3,500 entries. */
const maxPackedBytes = 128 * 1024 ** 2;
const limits = { entries: 20_000, bytes: 512 * 1024 ** 2, manifestBytes: 4 * 1024 ** 2 };
/** The disk space that is left to etcd and the services. */
const diskReserve = 512 * 1024 ** 2;
const sliceMs = 10;

/**
 * Verifies and unpacks a downloaded archive inside musterd, which must expect a hostile one. It
 * gives the digest that musterctl would, but has lower limits, and works in short slices.
 * @throws {FileSourceError}
 */
export async function unpackPackage(
  chunks: AsyncIterable<Uint8Array>,
  { label, sha256, folder, spool, signal }: PackageOptions,
): Promise<HashedSource> {
  const progress = slicedProgress(spool, signal);
  const hash = createHash('sha256');
  for await (const chunk of chunks) {
    if (spool.size + chunk.length > maxPackedBytes)
      throw tooLargeError(label, formatBytes(maxPackedBytes));
    hash.update(chunk);
    spool.append(chunk);
    if (progress.isDue) await progress.pause('');
  }
  // The message has no checksum, because that would tell about a page that only a machine can reach.
  if (hash.digest('hex') !== sha256)
    throw new FileSourceError(`${label} does not have the checksum after sha256=`);

  const packed = withPauses(spool.read(0, spool.size));
  const options = { label, progress, spool, folder, limits };
  const listing = await listTarArchive(packed, { ...options, kind: 'download' });
  // Matching many patterns against many names could take minutes.
  if ([...listing.list(() => false)].some(({ path }) => path === ignoreFileName))
    throw new FileSourceError(`${label} has a ${ignoreFileName}`);

  const source = await readBundle(listing, {
    label,
    progress,
    warn: () => {},
    skipsTextChecks: true,
  });
  return { ...source, read: (file) => withPauses(source.read(file)) };
}

/** Shows nothing, but lets the event loop run, and ends the work before the disk is full. */
function slicedProgress(spool: SpoolFile, signal: AbortSignal): ReadProgress {
  let dueAt = 0;
  const check = (): void => {
    signal.throwIfAborted();
    if (spool.freeBytes() < diskReserve)
      throw new FileSourceError(
        `the server has less than ${formatBytes(diskReserve)} of free disk space`,
      );
    dueAt = performance.now() + sliceMs;
  };
  return {
    get isDue() {
      return performance.now() >= dueAt;
    },
    show: check,
    pause: () => nextTurn().then(check),
  };
}

async function* withPauses(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    yield chunk;
    await nextTurn();
  }
}
