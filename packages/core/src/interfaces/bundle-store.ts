import type { Manifest } from '../files/manifest.ts';
import type { FileSelection } from '../files/selection.ts';
import type { Digest } from '../model/bundle.ts';
import type { Unsubscribe } from '../runtime/clock.ts';

/** The contents of the selected files, concatenated in manifest order as one gzip stream. */
export interface BundleContentStream {
  readonly selection: FileSelection;
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface AddBundleOptions {
  readonly signal: AbortSignal;
  /** Reports how many bytes of the bundle are on disk, including files that were there before. */
  readonly progress?: (bytes: number) => void;
  /** The project whose deployer uploads the bundle. Only its revisions expire to make room. */
  readonly deployerOf?: string | undefined;
}

/** The bundles on one machine's disk. It knows nothing of the cluster, and decides nothing. */
export interface BundleStore {
  /** Lists the complete bundles, or throws if it cannot. The first call cleans up after a crash. */
  list(): Promise<readonly Digest[]>;
  /** Calls back when the result of `list` changes. */
  onChange(listener: () => void): Unsubscribe;
  /** Returns the manifest of a bundle, or null if the store does not have the bundle. */
  manifest(digest: Digest): Promise<Manifest | null>;
  /** Returns the files that the store lacks, listing identical files once. It writes nothing. */
  missing(manifest: Manifest): Promise<FileSelection>;
  /**
   * Adds a bundle, and resolves when it is complete and synced to disk. Complete files survive a
   * failure, so that a retry transfers less. An existing bundle is left unchanged.
   * @param open - is called at most once, and only if files are missing; it may send extra files
   * @throws {FilesNoSpaceError}
   * @throws {FilesMismatchError} also if the stream lacks a file that is missing
   */
  add(
    manifest: Manifest,
    open: (missing: FileSelection) => Promise<BundleContentStream>,
    options: AddBundleOptions,
  ): Promise<void>;
  /**
   * Returns the chunks of a `BundleContentStream`, and hashes what it reads. After a mismatch, all
   * bundles with that file count as damaged.
   * @throws {NotFoundError}
   * @throws {FilesMismatchError}
   */
  send(digest: Digest, selection: FileSelection, level?: GzipLevel): AsyncIterable<Uint8Array>;
  /**
   * Reads every file of a bundle, as `send` does. A damaged bundle is left out of `list`, but stays
   * at its path for the units that use it. `add` repairs it in place, and so does
   * this call if the store has all its files after all.
   */
  verify(digest: Digest, signal: AbortSignal): Promise<void>;
  /**
   * Sets the mtime to now for the files of a bundle that differ from the bundle it replaces,
   * because programs and browsers refresh their caches only for a newer file.
   * @param replaced - if this is null or not in the store, all files count as changed
   */
  touchChanged(digest: Digest, replaced: Digest | null): Promise<void>;
  /** Returns the bundles in which a file has been found to differ from its manifest. */
  damaged(): Promise<readonly Digest[]>;
  /**
   * Removes a bundle, even a damaged one. No bundle is added meanwhile.
   * @param mayRemove - a last check, which is called once no other change is in progress
   * @returns whether the bundle is gone
   */
  remove(digest: Digest, mayRemove: () => Promise<boolean>): Promise<boolean>;
  /** Deletes the files that have not been part of any bundle for `unusedMs`. */
  prune(unusedMs: number): Promise<void>;
  close(): Promise<void>;
}

/** Level 0 only adds gzip's checksum, for a reader on this machine that unpacks the stream at once. */
export type GzipLevel = 0 | 1;

/** The local file system and settings that the agent needs to mount `Files=` into units. */
export interface BundleMountHost {
  readonly isUserManager: boolean;
  /** The values of the specifiers that do not depend on the unit, such as `%S`. */
  readonly specifiers: Readonly<Record<string, string>>;
  /** The directories of this musterd, which no destination may hide. */
  readonly ownDirectories: readonly string[];
  /** A copy of `/etc/hosts` that is changed in place, so that a bind mount of it stays current. */
  readonly hostsFile: string;
  /** Creates `hostsFile` if it is missing. */
  provideHostsFile(): void;
  /** Reports what exists at a path, whether systemd can create it, or why it cannot. */
  look(path: string): Promise<'folder' | 'file' | 'creatable' | { readonly obstacle: string }>;
  /** Returns an id that changes when the file is replaced: '' if it is missing, null if unknown. */
  identityOf(path: string): Promise<string | null>;
  /** Whether the path is, or would be, on a file system that is mounted `noexec`. */
  isNoexec(path: string): boolean;
  /** Lets systemd run the programs in a bundle of the store, if SELinux would forbid that. */
  allowPrograms?(bundle: string): Promise<void>;
  /** Returns the unit file as muster has written it. Null if there is none. */
  writtenText(unit: string): string | null;
  /** Tags a rewritten unit file so that `Systemd.writeFile` accepts it with the original's hash. */
  markAdapted(text: string, storedHash: string): string;
}

/** Fetches the bundles that the units of this machine need. */
export interface BundleProvider {
  /** This machine's CPU architecture, in systemd's spelling. */
  readonly architecture: string;
  /** Returns where the bundle's file or folder is, or will be. */
  pathOf(digest: Digest): string;
  /**
   * Resolves when the bundle is whole on this machine's disk. If it is there already, this needs
   * neither etcd nor another machine. Calls for the same bundle share one transfer.
   * @throws {FilesUnavailableError}
   * @throws {FilesNoSpaceError}
   */
  provide(
    digest: Digest,
    progress: (bytes: number, totalBytes: number) => void,
    signal: AbortSignal,
  ): Promise<Manifest>;
  readonly touchChanged: BundleStore['touchChanged'];
  /** Calls back when a bundle is added or removed, or an unavailable one may now be available. */
  onChange(listener: () => void): Unsubscribe;
}

export type ServedBundles = Pick<BundleStore, 'list' | 'manifest' | 'missing' | 'add' | 'send'>;
