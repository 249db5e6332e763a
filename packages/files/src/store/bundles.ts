import { constants } from 'node:fs';
import { open, readdir, readFile, rename, rm } from 'node:fs/promises';
import { isDigest, parseManifest } from '@muster/core/files/manifest';
import type { FileEntry, Manifest, ManifestEntry } from '@muster/core/files/manifest';
import type { Digest } from '@muster/core/model/bundle';
import { InvalidInputError, hasErrorCode, nullIfMissing } from '@muster/core/runtime/errors';
import { splitDiskBatches, diskBatchLimits } from '../disk/disk.ts';
import type { DiskIoThread } from '../disk/disk.ts';
import type { FsEntryToCreate } from '../disk/operations.ts';
import { pathInBundle, withExecBitFlipped } from './layout.ts';
import type { BundleStorePaths } from './layout.ts';
import { readVerifiedFiles } from './read-files.ts';
import type { CorruptFile } from './read-files.ts';

/** The manifest of a damaged bundle is renamed to this. */
const suspect = 'manifest.suspect';

type BundleState = 'whole' | 'damaged' | 'absent';

export interface DamagedBundleEntries {
  /** The entries that a repair has to replace, in the order of the manifest. */
  readonly wrong: readonly ManifestEntry[];
  readonly corruptFiles: readonly CorruptFile[];
}

/**
 * The folder `trees`. A bundle is marked as damaged by renaming its manifest, or on a full disk by
 * removing it. Nothing is kept in memory that could be wrong after somebody has removed the folder.
 */
export class BundlesDirectoryStore {
  readonly #disk: DiskIoThread;
  readonly #layout: BundleStorePaths;

  constructor(disk: DiskIoThread, layout: BundleStorePaths) {
    this.#disk = disk;
    this.#layout = layout;
  }

  async inState(state: BundleState): Promise<Digest[]> {
    const digests = ((await listFolder(this.#layout.trees)) ?? []).filter(isDigest).sort();
    const states = await Promise.all(digests.map((digest) => this.stateOf(digest)));
    return digests.filter((_, i) => states[i] === state);
  }

  async stateOf(digest: Digest): Promise<BundleState> {
    const names = await listFolder(this.#layout.home(digest));
    if (names === null) return 'absent';
    return names.includes('manifest') && names.includes('tree') ? 'whole' : 'damaged';
  }

  /**
   * Reads a bundle's manifest. Returns null if it is missing or corrupt.
   * @param isOfInterest - can return false to skip the parsing; the result is then null too
   */
  async readManifest(
    digest: Digest,
    name = 'manifest',
    isOfInterest: (encoded: Buffer) => boolean = () => true,
  ): Promise<Manifest | null> {
    const flag = constants.O_RDONLY | constants.O_NOFOLLOW;
    const path = `${this.#layout.home(digest)}/${name}`;
    try {
      const encoded = await readFile(path, { flag });
      return isOfInterest(encoded) ? parseManifest(encoded, digest) : null;
    } catch (error) {
      const isCorrupt = error instanceof InvalidInputError || hasErrorCode(error, 'EIO', 'ELOOP');
      if (isCorrupt || hasErrorCode(error, 'ENOENT')) return null;
      throw error;
    }
  }

  /** Returns the manifest that a damaged bundle had, or null if it is missing or corrupt. */
  readSuspect(digest: Digest): Promise<Manifest | null> {
    return this.readManifest(digest, suspect);
  }

  /** Returns the paths that are missing or have the wrong type, and all paths below them. */
  async misplaced(manifest: Manifest): Promise<Set<string>> {
    const home = this.#layout.home(manifest.digest);
    const wrong = new Set<string>();
    for (const batch of splitDiskBatches(manifest.entries)) {
      const areInPlace = await this.#disk.run('areInPlace', this.#placements(home, batch));
      for (const [i, { path }] of batch.entries()) {
        const parent = path.slice(0, Math.max(path.lastIndexOf('/'), 0));
        if (areInPlace[i] !== true || wrong.has(parent)) wrong.add(path);
      }
    }
    return wrong;
  }

  /** Compares a stored bundle with its manifest. It reads nothing below a folder that is wrong. */
  async survey(manifest: Manifest, signal: AbortSignal): Promise<DamagedBundleEntries> {
    const home = this.#layout.home(manifest.digest);
    const wrong = await this.misplaced(manifest);
    const files = fileEntriesOf(manifest.entries).filter(({ path }) => !wrong.has(path));
    const corruptFiles: CorruptFile[] = [];
    const onCorrupt = (corrupt: CorruptFile): void => {
      corruptFiles.push(corrupt);
      wrong.add(corrupt.file.path);
    };
    const pathOf = (file: FileEntry): string => pathInBundle(home, file);
    const reading = readVerifiedFiles(this.#disk, files, pathOf, onCorrupt);
    while ((await reading.next()).done !== true) signal.throwIfAborted();
    return { wrong: manifest.entries.filter(({ path }) => wrong.has(path)), corruptFiles };
  }

  /** Removes the objects of corrupt files, and returns the unmarked bundles that link to them. */
  async removeCorruptObjects(corruptFiles: readonly CorruptFile[]): Promise<Digest[]> {
    const inodes = new Set(corruptFiles.flatMap(({ inode }) => inode ?? []));
    const hashes = new Set(corruptFiles.map(({ file }) => file.sha256));
    if (inodes.size === 0) return [];
    const corruptPathsOf = async (paths: readonly string[]): Promise<string[]> => {
      const found = await this.#disk.run('inodes', paths);
      return paths.filter((_, i) => inodes.has(found[i] ?? -1n));
    };
    const objects = corruptFiles.flatMap(({ file }) => [file, withExecBitFlipped(file)]);
    for (const path of await corruptPathsOf(objects.map((file) => this.#layout.object(file)))) {
      await this.#disk.run('remove', path);
      await this.#disk.run('syncFolders', [this.#layout.objects]);
    }
    const mayShare = (encoded: Buffer): boolean =>
      hashes.size > 100 || [...hashes].some((hash) => encoded.includes(hash));
    const sharers: Digest[] = [];
    for (const digest of await this.inState('whole')) {
      const manifest = await this.readManifest(digest, 'manifest', mayShare);
      const files = fileEntriesOf(manifest?.entries ?? []).filter(({ sha256 }) =>
        hashes.has(sha256),
      );
      const home = this.#layout.home(digest);
      if ((await corruptPathsOf(files.map((file) => pathInBundle(home, file)))).length > 0)
        sharers.push(digest);
    }
    return sharers;
  }

  async markDamaged(digest: Digest): Promise<void> {
    const home = this.#layout.home(digest);
    const path = `${home}/manifest`;
    await rename(path, `${home}/${suspect}`).catch(() => rm(path, { force: true }));
    await this.#disk.run('syncFolders', [home]);
  }

  /**
   * Builds a new bundle from objects, or repairs a damaged one in place.
   * @param wrong - the entries to repair, or null for a new bundle
   * @param renew - has to make a new object for a file that cannot be linked
   */
  async build(
    manifest: Manifest,
    wrong: readonly ManifestEntry[] | null,
    renew: (file: FileEntry) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const [home, work] = [this.#layout.home(manifest.digest), this.#layout.spare()];
    const site = wrong === null ? work : home;
    // Mark the bundle first, or it would count as intact as soon as its root folder is placed.
    if (wrong?.[0]?.path === '') await this.markDamaged(manifest.digest);
    try {
      await this.#disk.run('place', [{ type: 'folder', path: work, target: '' }], null);
      const entries = wrong ?? manifest.entries;
      for (let at = 0, renewedAt = -1; at < entries.length;) {
        signal.throwIfAborted();
        const batch = this.#placements(site, entries.slice(at, at + 1_000));
        const count = await this.#disk.run('place', batch, wrong === null ? null : `${work}/file`);
        const next = entries[(at += count)];
        if (count === batch.length || next?.type !== 'file') continue;
        if (renewedAt === at) throw new Error(`cannot create ${pathInBundle(site, next)}`);
        await renew(next);
        renewedAt = at;
      }
      const folders = manifest.entries.filter(({ type }) => type === 'folder');
      for (const batch of splitDiskBatches(folders, diskBatchLimits.files)) {
        signal.throwIfAborted();
        const paths = batch.map((folder) => pathInBundle(site, folder));
        await this.#disk.run('syncFolders', paths);
      }
      await writeSynced(`${work}/manifest`, manifest.encoded);
      await this.#disk.run('syncFolders', [this.#layout.objects, site]);
      if (wrong === null) await this.#publish(work, manifest.digest);
      else await rename(`${work}/manifest`, `${home}/manifest`);
      await rm(`${home}/${suspect}`, { force: true });
      await this.#disk.run('syncFolders', [wrong === null ? this.#layout.trees : home]);
    } finally {
      await this.#disk.run('remove', work);
    }
  }

  /** Moves a bundle to `incoming`, and returns its path there. */
  async withdraw(digest: Digest): Promise<string> {
    const [home, spare] = [this.#layout.home(digest), this.#layout.spare()];
    try {
      await this.#disk.run('makeFolders', [this.#layout.incoming]);
      await rename(home, spare);
      await this.#disk.run('syncFolders', [this.#layout.trees]);
      return spare;
    } catch (error) {
      if (!hasErrorCode(error, 'ENOSPC', 'EDQUOT')) throw error;
      // A full disk may have no room for the rename. The bundle is then marked and deleted in
      // place.
      await this.markDamaged(digest);
      return home;
    }
  }

  /** Removes what a crash has left in `incoming`. Without leftovers, no worker is started. */
  async clearIncoming(): Promise<void> {
    for (const name of (await listFolder(this.#layout.incoming)) ?? []) {
      const [path, spare] = [`${this.#layout.incoming}/${name}`, this.#layout.spare()];
      // Rename first, so that a second musterd that builds there fails and publishes no half
      // bundle.
      const isMoved = await rename(path, spare).then(
        () => true,
        () => false,
      );
      await this.#disk.run('remove', isMoved ? spare : path);
    }
  }

  async #publish(work: string, digest: Digest): Promise<void> {
    try {
      await rename(work, this.#layout.home(digest));
    } catch (error) {
      // Another call may have added the same bundle meanwhile.
      if ((await this.stateOf(digest)) !== 'whole') throw error;
    }
  }

  #placements(home: string, entries: readonly ManifestEntry[]): FsEntryToCreate[] {
    return entries.map((entry) => {
      const { type } = entry;
      const path = pathInBundle(home, entry);
      if (type === 'folder') return { type, path, target: '' };
      return { type, path, target: type === 'link' ? entry.target : this.#layout.object(entry) };
    });
  }
}

export function fileEntriesOf(entries: readonly ManifestEntry[]): FileEntry[] {
  return entries.filter((entry) => entry.type === 'file');
}

/** Returns the names in a folder, or null if it does not exist. */
export function listFolder(folder: string): Promise<string[] | null> {
  return readdir(folder).catch(nullIfMissing);
}

async function writeSynced(path: string, content: Uint8Array): Promise<void> {
  await using file = await open(path, 'wx');
  await file.writeFile(content);
  await file.chmod(0o444);
  await file.sync();
}
