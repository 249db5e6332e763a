import { setMaxListeners } from 'node:events';
import { FilesMismatchError, FilesNoSpaceError } from '@muster/core/files/errors';
import type { FileEntry, Manifest, ManifestEntry } from '@muster/core/files/manifest';
import { selectedFiles, buildSelection } from '@muster/core/files/selection';
import type { FileSelection } from '@muster/core/files/selection';
import type {
  AddBundleOptions,
  BundleContentStream,
  GzipLevel,
  BundleStore,
} from '@muster/core/interfaces/bundle-store';
import type { Digest } from '@muster/core/model/bundle';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { NotFoundError, hasErrorCode } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import type { Log } from '@muster/core/runtime/log';
import { abortable, linkSignals } from '@muster/core/runtime/signals';
import { DiskIoThread } from '../disk/disk.ts';
import { inflate } from '../stream/inflate.ts';
import { fileMismatchError, gzipChunks } from '../stream/pack.ts';
import { forEachInSlices } from './in-slices.ts';
import { fileContentKey, pathInBundle, BundleStorePaths, withExecBitFlipped } from './layout.ts';
import { ContentAddressedStore } from './objects.ts';
import type { MissingBundleFiles } from './objects.ts';
import { readVerifiedFiles } from './read-files.ts';
import type { CorruptFile } from './read-files.ts';
import { DiskSpaceGuard } from './disk-space-guard.ts';
import type { SpaceNeeded } from './disk-space-guard.ts';
import { fileEntriesOf, listFolder, BundlesDirectoryStore } from './bundles.ts';

interface BundleStoreOptions {
  /** The directory of the store, which is created with the first bundle. */
  readonly directory: string;
  /** Returns how many bytes have to stay free on the store's disk. */
  readonly reserveBytes: () => number;
  readonly log: Log;
}

interface Plan extends MissingBundleFiles {
  /** The entries that have to be placed: all, or those of a damaged bundle that are wrong. */
  readonly entries: readonly ManifestEntry[];
}

type Open = (missing: FileSelection) => Promise<BundleContentStream>;

/** Returns the store in a directory. Nothing is read or written yet. */
export function openBundleStore(
  options: BundleStoreOptions,
): BundleStore & { pathOf(digest: Digest): string } {
  return new DiskBundleStore(options);
}

class DiskBundleStore implements BundleStore {
  readonly #disk = new DiskIoThread();
  /**
   * Bundles are built under the shared lock, and bundles or objects are removed under the exclusive
   * one. Neither is held while waiting for a stream, so a stalled sender delays only its own add.
   */
  readonly #lock = new ReadWriteLock();
  /** The calls of `add` in progress, whose files `prune` must not remove. */
  readonly #adds = new Set<{ readonly manifest: Manifest; readonly done: Promise<unknown> }>();
  readonly #closing = new AbortController();
  readonly #layout: BundleStorePaths;
  readonly #objects: ContentAddressedStore;
  readonly #bundles: BundlesDirectoryStore;
  readonly #room: DiskSpaceGuard;
  readonly #listeners: Listeners;
  readonly #log: Log;
  #cleared: Promise<void> | null = null;
  /** The bundles that were intact when they were last checked. */
  readonly #listed = new Set<Digest>();

  constructor({ directory, reserveBytes, log }: BundleStoreOptions) {
    this.#layout = new BundleStorePaths(directory);
    this.#objects = new ContentAddressedStore(this.#disk, this.#layout);
    this.#bundles = new BundlesDirectoryStore(this.#disk, this.#layout);
    this.#room = new DiskSpaceGuard(this.#layout.top, reserveBytes);
    this.#listeners = new Listeners(log);
    this.#log = log;
    // Each add has a listener, and Node would warn about more than 10 of them.
    setMaxListeners(0, this.#closing.signal);
  }

  pathOf(digest: Digest): string {
    return pathInBundle(this.#layout.home(digest), { path: '' });
  }

  async list(): Promise<readonly Digest[]> {
    await this.#clearOnce();
    const before = [...this.#listed];
    const whole = await this.#bundles.inState('whole');
    for (const digest of whole) this.#listed.add(digest);
    this.#noteGone(before.filter((digest) => !whole.includes(digest)));
    return whole;
  }

  damaged(): Promise<readonly Digest[]> {
    return this.#bundles.inState('damaged');
  }

  onChange(listener: () => void): Unsubscribe {
    return this.#listeners.add(listener);
  }

  async manifest(digest: Digest): Promise<Manifest | null> {
    if (!(await this.#isWhole(digest))) return null;
    const manifest = await this.#bundles.readManifest(digest);
    // This takes no lock, because the caller may be `mayRemove`, which runs under the lock.
    if (manifest === null && (await this.#isWhole(digest))) await this.#markDamaged(digest);
    return manifest;
  }

  async missing(manifest: Manifest): Promise<FileSelection> {
    const plan = await this.#plan(manifest, this.#closing.signal);
    return selectionOf(manifest, plan?.toFetch ?? []);
  }

  async add(manifest: Manifest, open: Open, options: AddBundleOptions): Promise<void> {
    const { signal, unlink } = linkSignals([options.signal, this.#closing.signal]);
    const done = this.#add(manifest, open, { ...options, signal });
    const add = { manifest, done };
    this.#adds.add(add);
    try {
      await done;
    } catch (error) {
      options.signal.throwIfAborted();
      if (!hasErrorCode(error, 'ENOSPC', 'EDQUOT')) throw error;
      this.#adds.delete(add);
      await this.prune(0).catch((err: unknown) => this.#log.warn({ err }, 'cannot free files'));
      const message = `the disk of ${this.#layout.top} is full`;
      throw new FilesNoSpaceError(message, { cause: error });
    } finally {
      this.#adds.delete(add);
      unlink();
    }
  }

  async *send(
    digest: Digest,
    selection: FileSelection,
    level?: GzipLevel,
  ): AsyncIterable<Uint8Array> {
    const manifest = await this.manifest(digest);
    if (manifest === null) throw notFound(digest);
    const home = this.#layout.home(digest);
    const onCorrupt = async (corrupt: CorruptFile): Promise<never> => {
      await this.#quarantine([corrupt], manifest);
      throw (await this.#bundles.stateOf(digest)) === 'absent'
        ? notFound(digest)
        : fileMismatchError(corrupt.file);
    };
    const files = selectedFiles(manifest, selection);
    yield* gzipChunks(
      readVerifiedFiles(this.#disk, files, (file) => pathInBundle(home, file), onCorrupt),
      level,
    );
  }

  async verify(digest: Digest, signal: AbortSignal): Promise<void> {
    const manifest = await this.manifest(digest);
    if (manifest === null) {
      if ((await this.#bundles.stateOf(digest)) === 'absent') throw notFound(digest);
      return this.#repairLocally(digest, signal);
    }
    const linked = linkSignals([signal, this.#closing.signal]);
    const survey = await this.#bundles.survey(manifest, linked.signal).finally(linked.unlink);
    if (survey.wrong.length > 0) await this.#quarantine(survey.corruptFiles, manifest);
  }

  async touchChanged(digest: Digest, replaced: Digest | null): Promise<void> {
    const before = replaced === null ? null : await this.manifest(replaced);
    const old = new Map(fileEntriesOf(before?.entries ?? []).map((file) => [file.path, file]));
    const changed = fileEntriesOf((await this.manifest(digest))?.entries ?? []).filter(
      ({ path, sha256 }) => old.get(path)?.sha256 !== sha256,
    );
    const [home, oldHome] = [this.#layout.home(digest), before && this.#layout.home(before.digest)];
    await this.#objects.touch(changed, (file) => ({
      path: pathInBundle(home, file),
      replaced: oldHome !== null && old.has(file.path) ? pathInBundle(oldHome, file) : null,
    }));
  }

  async remove(digest: Digest, mayRemove: () => Promise<boolean>): Promise<boolean> {
    await this.#clearOnce();
    return this.#lock.exclusive(async () => {
      if ((await this.#bundles.stateOf(digest)) === 'absent') return true;
      if (!(await abortable(mayRemove(), this.#closing.signal))) return false;
      const path = await this.#bundles.withdraw(digest);
      this.#listed.add(digest);
      this.#noteGone([digest]);
      await this.#disk.run('remove', path);
      return true;
    });
  }

  async prune(unusedMs: number): Promise<void> {
    if (!(await listFolder(this.#layout.top))?.includes('objects')) return;
    await this.#lock.exclusive(() => {
      const kept = [...this.#adds].flatMap(({ manifest }) => fileEntriesOf(manifest.entries));
      return this.#objects.prune(unusedMs, kept);
    });
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.allSettled([...this.#adds].map(({ done }) => done));
    await this.#disk.stop();
  }

  /** Repairs a damaged bundle if that needs no download, as after a transient read error. */
  async #repairLocally(digest: Digest, signal: AbortSignal): Promise<void> {
    const manifest = await this.#bundles.readSuspect(digest);
    if (manifest === null) return;
    const lacking = notFound(digest);
    await this.add(manifest, () => Promise.reject(lacking), { signal }).catch((error: unknown) => {
      if (error !== lacking) throw error;
    });
  }

  async #add(
    manifest: Manifest,
    open: Open,
    { signal, progress }: AddBundleOptions,
  ): Promise<void> {
    await this.#clearOnce();
    // Wait for any earlier removal or prune, which would not spare the files of this add.
    await abortable(this.#lock.shared(nothing), signal);
    const plan = await this.#plan(manifest, signal);
    if (plan === null) return progress?.(manifest.bytes);
    const { top, objects, trees, incoming } = this.#layout;
    await this.#disk.run('makeFolders', [top, objects, trees, incoming]);
    const claim = await this.#room.claim(needOf(manifest, plan));
    const corruptFiles: CorruptFile[] = [];
    const onCorrupt = (corrupt: CorruptFile): never => {
      corruptFiles.push(corrupt);
      throw fileMismatchError(corrupt.file);
    };
    const onWritten = async (written: SpaceNeeded): Promise<void> => {
      signal.throwIfAborted();
      await claim.use(written);
    };
    try {
      let present = manifest.bytes - bytesOf(plan.toFetch);
      progress?.(present);
      await this.#fetch(manifest, plan.toFetch, open, signal, (written) => {
        progress?.((present += written.bytes));
        return onWritten(written);
      });
      await this.#objects.copy(plan.toCopy, withExecBitFlipped, onCorrupt, onWritten);
      const renew = (file: FileEntry): Promise<void> =>
        this.#objects.copy([file], (same) => same, onCorrupt, onWritten);
      await abortable(this.#lock.shared(nothing), signal);
      await this.#lock.shared(async () => {
        const state = await this.#bundles.stateOf(manifest.digest);
        if (state === 'whole') return;
        await this.#bundles.build(
          manifest,
          state === 'absent' ? null : plan.entries,
          renew,
          signal,
        );
        this.#listed.add(manifest.digest);
        this.#listeners.call();
      });
    } finally {
      claim.release();
      await this.#quarantine(corruptFiles, null);
    }
  }

  async #fetch(
    manifest: Manifest,
    missing: readonly FileEntry[],
    open: Open,
    signal: AbortSignal,
    onWritten: (written: SpaceNeeded) => Promise<void>,
  ): Promise<void> {
    if (missing.length === 0) return;
    const { selection, chunks } = await abortable(open(selectionOf(manifest, missing)), signal);
    const files = selectedFiles(manifest, selection);
    const wanted = new Map<string, FileEntry>();
    await forEachInSlices(missing, (file) => wanted.set(fileContentKey(file), file));
    const kept = new Set<FileEntry>();
    const arriving: FileEntry[] = [];
    // A file in the stream can replace a missing one with the same content, whatever its mode.
    await forEachInSlices(files, (file) => {
      const key = fileContentKey(file);
      const same = wanted.get(key);
      const standIn = same === undefined ? file : { ...file, isExecutable: same.isExecutable };
      if (wanted.delete(key)) kept.add(standIn);
      arriving.push(standIn);
    });
    // Files are kept even if the stream fails later, so that a retry requests fewer.
    const content = inflate(chunks, files, signal);
    await this.#objects.write(arriving, content, (file) => kept.has(file), onWritten);
    for (const { path } of wanted.values()) {
      throw new FilesMismatchError(path, `the stream of files lacks ${JSON.stringify(path)}`);
    }
  }

  /** Works out what has to be fetched and placed for a bundle. Returns null if it is intact. */
  async #plan(manifest: Manifest, signal: AbortSignal): Promise<Plan | null> {
    if (await this.#isWhole(manifest.digest)) return null;
    let { entries } = manifest;
    if ((await this.#bundles.stateOf(manifest.digest)) === 'damaged') {
      const survey = await this.#bundles.survey(manifest, signal);
      await this.#quarantine(survey.corruptFiles, null);
      entries = survey.wrong;
    }
    const lack = await this.#objects.findMissing(fileEntriesOf(entries));
    await this.#quarantine(lack.corruptFiles, null);
    return { ...lack, entries };
  }

  /**
   * Removes the objects of corrupt files, and marks all bundles that contain them as damaged.
   * @param found - a bundle in which something was found to be wrong or missing
   */
  async #quarantine(corruptFiles: readonly CorruptFile[], found: Manifest | null): Promise<void> {
    if (corruptFiles.length === 0 && found === null) return;
    await this.#lock.exclusive(async () => {
      for (const digest of await this.#bundles.removeCorruptObjects(corruptFiles))
        await this.#markDamaged(digest);
      if (found === null || !(await this.#isWhole(found.digest))) return;
      // Check again under the lock: the bundle may have been removed and added again meanwhile.
      if ((await this.#bundles.misplaced(found)).size > 0) await this.#markDamaged(found.digest);
    });
  }

  async #markDamaged(digest: Digest): Promise<void> {
    this.#log.warn({ digest }, 'a stored upload differs from its manifest');
    await this.#bundles.markDamaged(digest);
    this.#noteGone([digest]);
  }

  async #isWhole(digest: Digest): Promise<boolean> {
    const isWhole = (await this.#bundles.stateOf(digest)) === 'whole';
    if (isWhole) this.#listed.add(digest);
    else this.#noteGone([digest]);
    return isWhole;
  }

  #noteGone(digests: readonly Digest[]): void {
    if (digests.filter((digest) => this.#listed.delete(digest)).length > 0) this.#listeners.call();
  }

  #clearOnce(): Promise<void> {
    return (this.#cleared ??= this.#bundles.clearIncoming().catch((error: unknown) => {
      this.#cleared = null;
      throw error;
    }));
  }
}

function needOf(manifest: Manifest, { toFetch, toCopy, entries }: Plan): SpaceNeeded {
  // Each directory entry takes about 100 bytes, in the bundle as well as in `objects`.
  const names = (entries.length + toFetch.length) * 100;
  const others = entries.filter(({ type }) => type !== 'file').length;
  return {
    bytes: bytesOf(toFetch) + bytesOf(toCopy) + manifest.encoded.length + names,
    inodes: toFetch.length + toCopy.length + others + 2,
  };
}

function bytesOf(files: readonly FileEntry[]): number {
  return files.reduce((sum, { size }) => sum + size, 0);
}

function selectionOf(manifest: Manifest, files: readonly FileEntry[]): FileSelection {
  const chosen = new Set(files);
  return buildSelection(manifest, (file) => chosen.has(file));
}

function notFound(digest: Digest): NotFoundError {
  return new NotFoundError(`this machine does not have the upload ${digest.slice(0, 12)}`);
}

async function nothing(): Promise<void> {}

/** A lock for many readers or one writer, which is granted in the order of the requests. */
class ReadWriteLock {
  #lastWriter: Promise<unknown> = Promise.resolve();
  readonly #readers = new Set<Promise<unknown>>();

  shared<T>(act: () => Promise<T>): Promise<T> {
    const result = this.#lastWriter.then(act);
    const leave = (): void => void this.#readers.delete(result);
    this.#readers.add(result);
    result.then(leave, leave);
    return result;
  }

  exclusive<T>(act: () => Promise<T>): Promise<T> {
    const result = Promise.allSettled([this.#lastWriter, ...this.#readers]).then(act);
    this.#lastWriter = result.catch(() => undefined);
    return result;
  }
}
