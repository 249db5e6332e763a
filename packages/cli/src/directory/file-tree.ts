/** A directory may have other files besides unit files and the directories of their drop-ins. */
export const maxEntries = 500_000;

export interface TreeEntry {
  readonly name: string;
  readonly type: 'file' | 'directory' | 'link' | 'other';
}

/** The end of a chain of symbolic links. */
export interface LinkTarget {
  /** `null-device` is /dev/null. */
  readonly type: 'file' | 'directory' | 'other' | 'null-device' | 'missing';
  /** The last part of the path that the first link contains. */
  readonly name: string;
  /** It is neither in the repository nor in one of the directories that are read. */
  readonly isOutside: boolean;
}

/**
 * Where directories of unit files are read from, such as a disk or a commit. Paths may lead through
 * links. A method that fails throws an error whose message says why.
 */
export interface FileTree {
  /** May stop after one entry more than `maxEntries`. */
  list(directory: string): readonly TreeEntry[];
  follow(link: string): LinkTarget;
  /** Fails for a file with more than `maxBytes`. */
  read(file: string, maxBytes: number): Uint8Array;
}
