import type { Manifest } from '../files/manifest.ts';
import type { Selection } from '../files/selection.ts';
import type { Digest } from '../model/tree.ts';
import type { Unsubscribe } from '../runtime/clock.ts';

/** The contents of selected files, one after the other in the order of the manifest, in one gzip stream. */
export interface FileStream {
  readonly selection: Selection;
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface AddOptions {
  readonly signal: AbortSignal;
  /** Reports how many bytes of the tree are there, those that the store had before included. */
  readonly progress?: (bytes: number) => void;
}

/** The trees on one machine's disk. It knows nothing of the cluster, and decides nothing. */
export interface TreeStore {
  /** Returns the whole trees. The first call clears what a crash has left. It throws if it cannot read. */
  list(): Promise<readonly Digest[]>;
  /** Calls back when `list` has another answer. */
  onChange(listener: () => void): Unsubscribe;
  /** null: the store does not have the tree. */
  manifest(digest: Digest): Promise<Manifest | null>;
  /** Returns the files that the store lacks, and of equal files only the first. It stores nothing. */
  missing(manifest: Manifest): Promise<Selection>;
  /**
   * Adds a tree, which is whole and synced when this resolves. Whole files stay after a failure, so
   * that the next attempt asks for less. A tree that is there already is left as it is.
   * @param open - is called at most once, and only if files are missing. It may bring more of them.
   * @throws {FilesNoSpaceError}
   * @throws {FilesMismatchError} also if the stream lacks a file that is missing
   */
  add(
    manifest: Manifest,
    open: (missing: Selection) => Promise<FileStream>,
    options: AddOptions,
  ): Promise<void>;
  /**
   * Returns the chunks of a `FileStream`, and hashes what it reads. After a mismatch, all trees with
   * that file count as damaged.
   * @throws {NotFoundError}
   * @throws {FilesMismatchError}
   */
  send(digest: Digest, selection: Selection): AsyncIterable<Uint8Array>;
  /**
   * Reads every file of a tree, as `send` does. A damaged tree is left out of `list`, but stays at
   * its path for the units that use it. `add` repairs it in place, and so does
   * this call if the store has all its files after all.
   */
  verify(digest: Digest, signal: AbortSignal): Promise<void>;
  /**
   * Gives the present time to the files of a tree that take the place of other content, because
   * programs and browsers renew their caches only for a newer file.
   * @param replaced - null, or a tree that the store does not have: all files count as changed
   */
  touchChanged(digest: Digest, replaced: Digest | null): Promise<void>;
  /** Returns the trees in which a file has been found to differ from its manifest. */
  damaged(): Promise<readonly Digest[]>;
  /**
   * Removes a tree, also a damaged one. No tree is added meanwhile.
   * @param mayRemove - is asked when nothing else changes the store any more
   * @returns whether the tree is gone
   */
  remove(digest: Digest, mayRemove: () => Promise<boolean>): Promise<boolean>;
  /** Frees the files that have belonged to no tree for this time. */
  prune(unusedMs: number): Promise<void>;
  close(): Promise<void>;
}

/** The facts of its machine that the agent needs to give units their files. */
export interface UnitHost {
  readonly isUserManager: boolean;
  /** The values of the specifiers that do not depend on the unit, such as `%S`. */
  readonly specifiers: Readonly<Record<string, string>>;
  /** The directories of this musterd, which no destination may hide. */
  readonly ownDirectories: readonly string[];
  /** A copy of `/etc/hosts` that is changed in place, so that a bind mount of it stays current. */
  readonly hostsFile: string;
  /** Creates `hostsFile` if it is missing. */
  provideHostsFile(): void;
  /** Says what is at a path, or whether systemd can create it. `obstacle` is a clause for people. */
  look(path: string): Promise<'folder' | 'file' | 'creatable' | { readonly obstacle: string }>;
  /** Tells a file or folder from a later one at the same path. '': there is none. null: not known. */
  identityOf(path: string): Promise<string | null>;
  /** Whether the path is, or would be, on a file system that is mounted `noexec`. */
  isNoexec(path: string): boolean;
  /** Lets systemd run the programs in a tree of the store, if SELinux would forbid that. */
  allowPrograms?(tree: string): Promise<void>;
  /** Returns the unit file as muster has written it. null: there is none. */
  writtenText(unit: string): string | null;
  /** Returns a text that `Systemd.writeFile` accepts with the hash of the stored one. */
  markAdapted(text: string, storedHash: string): string;
}

/** Gets trees for the units of this machine. */
export interface TreeSupply {
  /** This machine's, in systemd's names. */
  readonly architecture: string;
  /** Returns where the tree's file or folder is, or will be. */
  pathOf(digest: Digest): string;
  /**
   * Resolves when the tree is whole on this machine's disk. If it is there already, this needs
   * neither etcd nor another machine. Calls for the same tree share one transfer.
   * @throws {FilesUnavailableError}
   * @throws {FilesNoSpaceError}
   */
  provide(
    digest: Digest,
    progress: (bytes: number, totalBytes: number) => void,
    signal: AbortSignal,
  ): Promise<Manifest>;
  readonly touchChanged: TreeStore['touchChanged'];
  /** Calls back when a tree has come or gone, or one that could not be had may now be available. */
  onChange(listener: () => void): Unsubscribe;
}
