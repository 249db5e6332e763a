import { FilesMismatchError, FilesNoSpaceError } from '@muster/core/files/errors';
import type { FileEntry, Manifest } from '@muster/core/files/manifest';
import { selectedFiles, buildSelection } from '@muster/core/files/selection';
import type { FileSelection } from '@muster/core/files/selection';
import type {
  AddBundleOptions,
  BundleContentStream,
  BundleStore,
} from '@muster/core/interfaces/bundle-store';
import type { Digest } from '@muster/core/model/bundle';
import type { Clock, Unsubscribe } from '@muster/core/runtime/clock';
import { NotFoundError } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';

const hashBytes = 64;
const pieceBytes = 64 * 1024;

/**
 * A `BundleStore` for tests and the simulation. It keeps no contents: in its streams, a file is as
 * many zeros as its size, followed by its checksum. Like a disk, it can serve one musterd after the
 * other.
 */
export class MemoryBundleStore implements BundleStore {
  /** How many bytes of files it can hold. */
  capacity = Infinity;
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #changed = new Listeners();
  readonly #bundles = new Map<Digest, Manifest>();
  readonly #damaged = new Set<Digest>();
  readonly #objects = new Map<string, { size: number; usedAt: number; isRotten: boolean }>();
  /** Settles when no bundle is being removed. */
  #removal: Promise<unknown> = Promise.resolve();
  readonly #adding = new Map<Promise<unknown>, Manifest>();

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock;
  }

  /** Returns the stream that a store with these files would send. */
  static stream(manifest: Manifest, selection: FileSelection): BundleContentStream {
    const store = new MemoryBundleStore({ monotonic: () => 0 });
    store.put(manifest);
    return { selection, chunks: store.send(manifest.digest, selection) };
  }

  pathOf(digest: Digest): string {
    return `/var/lib/muster/files/trees/${digest}/tree`;
  }

  /** Whether the bundle is at its path, damaged or not. */
  has(digest: Digest): boolean {
    return this.#bundles.has(digest);
  }

  /** Whether the bundle is listed and intact, without even undetected corruption. */
  isWhole(digest: Digest): boolean {
    if (!this.has(digest) || this.#damaged.has(digest)) return false;
    return filesOf(this.#get(digest)).every(({ sha256 }) => !this.#objects.get(sha256)?.isRotten);
  }

  roomBytes(): number {
    return this.#objects.values().reduce((room, { size }) => room - size, this.capacity);
  }

  /** Adds a bundle at once. */
  put(manifest: Manifest): void {
    for (const file of filesOf(manifest)) this.#keep(file);
    this.#bundles.set(manifest.digest, manifest);
    this.#damaged.delete(manifest.digest);
    this.#changed.call();
  }

  /** Corrupts the first file of a bundle. The store notices that only when it reads the file. */
  rot(digest: Digest): void {
    const [file] = filesOf(this.#get(digest));
    const object = file && this.#objects.get(file.sha256);
    if (object !== undefined) object.isRotten = true;
  }

  /** Removes everything without calling a listener, as if somebody had deleted the directory. */
  wipe(): void {
    for (const each of [this.#bundles, this.#damaged, this.#objects]) each.clear();
  }

  async list(): Promise<readonly Digest[]> {
    return [...this.#bundles.keys()].filter((digest) => !this.#damaged.has(digest));
  }

  onChange(listener: () => void): Unsubscribe {
    return this.#changed.add(listener);
  }

  async manifest(digest: Digest): Promise<Manifest | null> {
    return this.#damaged.has(digest) ? null : (this.#bundles.get(digest) ?? null);
  }

  async missing(manifest: Manifest): Promise<FileSelection> {
    const seen = new Set(this.#objects.keys());
    return buildSelection(manifest, ({ sha256 }) => !seen.has(sha256) && Boolean(seen.add(sha256)));
  }

  async add(
    manifest: Manifest,
    open: (missing: FileSelection) => Promise<BundleContentStream>,
    options: AddBundleOptions,
  ): Promise<void> {
    const work = this.#removal.then(() => this.#add(manifest, open, options));
    this.#adding.set(work, manifest);
    await work.finally(() => this.#adding.delete(work));
  }

  async *send(digest: Digest, selection: FileSelection): AsyncGenerator<Uint8Array> {
    for (const file of selectedFiles(this.#get(digest), selection)) {
      if (!this.#check(file)) throw mismatch(file);
      for (let left = file.size; left > 0; left -= pieceBytes) {
        yield new Uint8Array(Math.min(left, pieceBytes));
      }
      yield Buffer.from(file.sha256);
    }
  }

  async verify(digest: Digest): Promise<void> {
    if (this.#damaged.has(digest)) return;
    for (const file of filesOf(this.#get(digest))) this.#check(file);
  }

  /** Does nothing, because files in memory have no modification times. */
  async touchChanged(): Promise<void> {}

  async damaged(): Promise<readonly Digest[]> {
    return [...this.#damaged];
  }

  remove(digest: Digest, mayRemove: () => Promise<boolean>): Promise<boolean> {
    const work = this.#removal.then(async () => {
      const manifest = this.#bundles.get(digest);
      if (manifest === undefined) return true;
      if (!(await mayRemove())) return false;
      for (const { sha256 } of filesOf(manifest)) {
        const object = this.#objects.get(sha256);
        if (object !== undefined) object.usedAt = this.#clock.monotonic();
      }
      this.#bundles.delete(digest);
      this.#damaged.delete(digest);
      this.#changed.call();
      return true;
    });
    this.#removal = work.catch(() => undefined);
    return work;
  }

  async prune(unusedMs: number): Promise<void> {
    const files = [...this.#bundles.values(), ...this.#adding.values()].flatMap(filesOf);
    const used = new Set(files.map(({ sha256 }) => sha256));
    for (const [sha256, { usedAt }] of this.#objects) {
      const isOld = this.#clock.monotonic() - usedAt >= unusedMs;
      if (isOld && !used.has(sha256)) this.#objects.delete(sha256);
    }
  }

  async close(): Promise<void> {}

  async #add(
    manifest: Manifest,
    open: (missing: FileSelection) => Promise<BundleContentStream>,
    { signal, progress }: AddBundleOptions,
  ): Promise<void> {
    if ((await this.manifest(manifest.digest)) !== null) return;
    const missing = await this.missing(manifest);
    const lacking = (): FileEntry[] =>
      selectedFiles(manifest, missing).filter(({ sha256 }) => !this.#objects.has(sha256));
    const lackingBytes = (): number => lacking().reduce((sum, { size }) => sum + size, 0);
    const missingBytes = lackingBytes() - this.roomBytes();
    if (missingBytes > 0) throw new FilesNoSpaceError('the store is full', { missingBytes });
    if (lacking().length > 0) {
      const { selection, chunks } = await open(missing);
      for await (const file of received(selectedFiles(manifest, selection), chunks)) {
        signal.throwIfAborted();
        this.#keep(file);
        progress?.(manifest.bytes - lackingBytes());
      }
    }
    await this.#removal;
    signal.throwIfAborted();
    const absent = filesOf(manifest).find(({ sha256 }) => !this.#objects.has(sha256));
    if (absent !== undefined) throw mismatch(absent);
    this.put(manifest);
  }

  #keep({ sha256, size }: FileEntry): void {
    if (this.#objects.has(sha256)) return;
    this.#objects.set(sha256, { size, usedAt: this.#clock.monotonic(), isRotten: false });
  }

  /** Whether a file is intact. If not, all bundles that contain it are marked as damaged. */
  #check({ sha256 }: FileEntry): boolean {
    if (this.#objects.get(sha256)?.isRotten === false) return true;
    this.#objects.delete(sha256);
    for (const bundle of this.#bundles.values()) {
      if (filesOf(bundle).some((file) => file.sha256 === sha256)) this.#damaged.add(bundle.digest);
    }
    this.#changed.call();
    return false;
  }

  #get(digest: Digest): Manifest {
    const manifest = this.#bundles.get(digest);
    if (manifest === undefined) throw new NotFoundError(`this machine has no upload ${digest}`);
    return manifest;
  }
}

/** Yields each file when it has arrived. */
async function* received(
  files: readonly FileEntry[],
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<FileEntry> {
  let [index, at, hash] = [0, 0, ''];
  for await (const chunk of chunks) {
    for (let rest = chunk; rest.length > 0;) {
      const file = files[index];
      if (file === undefined) return;
      const part = rest.subarray(0, file.size + hashBytes - at);
      hash += Buffer.from(part.subarray(Math.max(0, file.size - at))).toString();
      [rest, at] = [rest.subarray(part.length), at + part.length];
      if (hash.length < hashBytes) continue;
      if (hash !== file.sha256) throw mismatch(file);
      [index, at, hash] = [index + 1, 0, ''];
      yield file;
    }
  }
}

function filesOf({ entries }: Manifest): FileEntry[] {
  return entries.filter((entry) => entry.type === 'file');
}

function mismatch({ path }: FileEntry): FilesMismatchError {
  return new FilesMismatchError(path, `${JSON.stringify(path)} differs from its manifest`);
}
