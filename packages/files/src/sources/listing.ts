/** An entry of a source, before its content is read. */
export interface FileSourceEntry {
  /** The path relative to the root of the source. The root itself has the path ''. */
  readonly path: string;
  readonly type: 'file' | 'folder' | 'link' | Unfit;
  /** The size in bytes, which is 0 for anything but a file. */
  readonly size: number;
  readonly isExecutable: boolean;
  /** The target of a link, and empty for anything else. */
  readonly target: string;
  /** For a file on disk, its change time, which reveals writes while the source is read. */
  readonly stamp?: number;
  /** The reason why an `unreadable` entry cannot be read. */
  readonly problem?: string;
}

/**
 * Entry types that a bundle cannot contain. They are rejected unless `.musterignore` lists them.
 */
type Unfit = 'device' | 'socket' | 'named pipe' | 'submodule' | 'unreadable';

/**
 * Yields the content of a file in chunks.
 * @param buffer - is reused for each chunk, which is then valid only until the next one is read
 */
export type ChunkReader = (
  file: Pick<FileSourceEntry, 'path' | 'size'>,
  buffer?: Buffer,
) => Iterable<Uint8Array>;

/** The entries of a source on a disk, in a commit or in an archive. */
export interface FileSourceListing {
  /** Where the source comes from. A `download` is a file or an archive from a URL. */
  readonly kind: 'disk' | 'commit' | 'archive' | 'download';
  /** The file name if the source is a single file, or null if it is a folder. */
  readonly fileName: string | null;
  /** Reads the `.musterignore` at the top of the folder or beside the file. Null if missing. */
  rules(): Uint8Array | null;
  /** Yields the root entry and all entries below it, in any order. */
  list(isLeftOut: (path: string, isFolder: boolean) => boolean): Iterable<FileSourceEntry>;
  /** Prepares these files for reading, and returns a function that reads one of them. */
  open(files: readonly FileSourceEntry[]): Promise<ChunkReader>;
}

/** Locates the sources that unit files name, either on disk or in a git commit. */
export interface FileSourceLocator {
  /** Set for a deployer's commit, whose author has none of the rights of the user who runs musterctl. */
  readonly isUntrusted?: boolean;
  /** Returns the folder against which relative paths in a unit file or drop-in are resolved. */
  folderOf(file: string): string;
  /**
   * Finds a source, and follows the links that lead to it.
   * @returns its `path`, which is the same however it is named, and its listing
   * @throws {FileSourceError}
   */
  find(
    folder: string,
    source: string,
  ): { readonly path: string; readonly listing: FileSourceListing };
}

/** Shows how far the reading of a source is, and keeps it from blocking the event loop. */
export interface ReadProgress {
  /** Whether it is time to call `show` or `pause` again. */
  readonly isDue: boolean;
  show(line: string): void;
  /** Shows the line, and yields to the event loop. It throws to end the reading. */
  pause(line: string): Promise<void>;
}

export const ignoreFileName = '.musterignore';
export const maxIgnoreFileBytes = 1024 ** 2;
export const readChunkBytes = 1024 ** 2;

export function emptySourceEntry(path: string, type: FileSourceEntry['type']): FileSourceEntry {
  return { path, type, size: 0, isExecutable: false, target: '' };
}

/** Checks that a name was valid UTF-8. Node replaces invalid bytes with U+FFFD. */
export function isUtf8Name(name: string): boolean {
  return !name.includes('\uFFFD');
}
