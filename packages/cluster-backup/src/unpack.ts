import { closeSync, openSync, readSync } from 'node:fs';
import { mkdir, readFile, rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { FilesNoSpaceError } from '@muster/core/files/errors';
import { parseManifest } from '@muster/core/files/manifest';
import type { FileEntry } from '@muster/core/files/manifest';
import { selectedFiles } from '@muster/core/files/selection';
import type { FileSelection } from '@muster/core/files/selection';
import type { BundleContentStream, BundleStore } from '@muster/core/interfaces/bundle-store';
import { errorCodeOf } from '@muster/core/runtime/errors';
import { formatBytes } from '@muster/core/text/quantities';
import { gzipFileStream } from '@muster/files/stream/pack';
import { FileOffsetIndex } from './layout.ts';
import { readBackup } from './read.ts';
import type { CheckedBackup, ReadBackupOptions } from './read.ts';

interface UnpackOptions extends ReadBackupOptions {
  /** The target, which is created if it is missing. `etcd.db` and `trees/` in it are replaced. */
  readonly directory: string;
}

export interface UnpackedBackup extends CheckedBackup {
  /** The snapshot of etcd, with its checksum at the end. */
  readonly snapshotPath: string;
  /**
   * Has the file `contents`, and each bundle's manifest in a file named by its index in `bundles`.
   */
  readonly bundlesDirectory: string;
}

/** Unpacking leaves this much free, because an etcd may be running on the same disk. */
const reserveBytes = 16 * 1024 ** 2;
const pieceBytes = 256 * 1024;

/**
 * Checks a backup or a plain snapshot, and writes its parts to a directory. After a failure, none
 * of them is left. No name in the archive becomes a path.
 * @throws {InvalidInputError} with what is wrong with the file, and the remedy
 * @throws {FilesNoSpaceError}
 */
export async function unpackBackup(options: UnpackOptions): Promise<UnpackedBackup> {
  const { directory } = options;
  const snapshotPath = join(directory, 'etcd.db');
  const bundlesDirectory = join(directory, 'trees');
  const clear = async (): Promise<void> => {
    await rm(snapshotPath, { force: true });
    await rm(bundlesDirectory, { force: true, recursive: true });
  };
  const noSpace = (amount: string): Error =>
    new FilesNoSpaceError(
      `the disk of ${directory} has too little room to unpack ${options.path}: free ${amount} there`,
    );
  const append = async (
    path: string,
    chunks: Uint8Array | AsyncIterable<Uint8Array>,
    bytes: number,
  ): Promise<void> => {
    const { bavail, bsize } = await statfs(directory);
    const lack = bytes + reserveBytes - bavail * bsize;
    if (lack > 0) throw noSpace(`at least ${formatBytes(lack)}`);
    await writeFile(path, chunks, { flag: 'a', mode: 0o600 });
  };
  let position = 0;
  try {
    await clear();
    await mkdir(bundlesDirectory, { recursive: true, mode: 0o700 });
    const checked = await readBackup(options, {
      snapshot: (chunks, bytes) => append(snapshotPath, chunks, bytes),
      bundle: async ({ encoded }, contents, bytes) => {
        await append(join(bundlesDirectory, String(position++)), encoded, encoded.length);
        await append(join(bundlesDirectory, 'contents'), contents, bytes);
      },
    });
    return { ...checked, snapshotPath, bundlesDirectory };
  } catch (error) {
    await clear();
    throw ['ENOSPC', 'EDQUOT'].includes(errorCodeOf(error)) ? noSpace('some space') : error;
  }
}

/**
 * Adds the bundles of a backup to a store. Those that it has already are left as they are.
 * @throws {FilesNoSpaceError}
 */
export async function restoreBundles(
  { bundles, bundlesDirectory }: Pick<UnpackedBackup, 'bundles' | 'bundlesDirectory'>,
  store: BundleStore,
): Promise<void> {
  if (bundles.length === 0) return;
  const index = new FileOffsetIndex();
  const contents = openSync(join(bundlesDirectory, 'contents'), 'r');
  function* read(file: FileEntry): Generator<Uint8Array> {
    for (let done = 0; done < file.size; done += pieceBytes) {
      const piece = Buffer.allocUnsafe(Math.min(pieceBytes, file.size - done));
      yield piece.subarray(0, readSync(contents, piece, { position: index.offsetOf(file) + done }));
    }
  }
  try {
    for (const [position, { digest }] of bundles.entries()) {
      const encoded = await readFile(join(bundlesDirectory, String(position)));
      const manifest = parseManifest(encoded, digest);
      index.add(manifest);
      const open = (selection: FileSelection): Promise<BundleContentStream> =>
        Promise.resolve({
          selection,
          chunks: gzipFileStream(selectedFiles(manifest, selection), read),
        });
      await store.add(manifest, open, { signal: new AbortController().signal });
    }
  } finally {
    closeSync(contents);
  }
}
