/** The most entries that a directory may have, including files that are not unit files. */
export const maxDirectoryEntries = 500_000;

export interface DirectoryEntry {
  readonly name: string;
  readonly type: 'file' | 'directory' | 'link' | 'other';
}

/** Describes what a symbolic link finally resolves to. */
export interface LinkTarget {
  /** The type of the final target. `null-device` means /dev/null. */
  readonly type: 'file' | 'directory' | 'other' | 'null-device' | 'missing';
  /** The base name of the first link's target. */
  readonly name: string;
  /** Whether the target is outside both the repository and the directories being read. */
  readonly isOutside: boolean;
}

/**
 * Where directories of unit files are read from, such as a disk or a commit. Paths may lead through
 * links. A method that fails throws an error whose message says why.
 */
export interface FileSystemReader {
  /** Lists a directory. The list may be cut off once it is longer than `maxDirectoryEntries`. */
  list(directory: string): readonly DirectoryEntry[];
  follow(link: string): LinkTarget;
  /** Reads a file, and throws if it is larger than `maxBytes`. */
  read(file: string, maxBytes: number): Uint8Array;
}
