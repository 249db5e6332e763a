/** An entry of a source, before its content is read. */
export interface Listed {
  /** Relative to the top of the source, whose own entry has the path ''. */
  readonly path: string;
  readonly type: 'file' | 'folder' | 'link' | Unfit;
  /** 0 for all but files. */
  readonly size: number;
  readonly isExecutable: boolean;
  /** '' for all but links. */
  readonly target: string;
  /** On a disk: a number that changes whenever the file is written. */
  readonly stamp?: number;
  /** With the type `unreadable`: why, in a few words. */
  readonly problem?: string;
}

/** Entries that no tree can have. They do no harm if `.musterignore` names them. */
type Unfit = 'device' | 'socket' | 'named pipe' | 'submodule' | 'unreadable';

/**
 * Yields the content of a file.
 * @param buffer - is used for each piece, which is then valid only until the next one is read
 */
export type ReadPieces = (
  file: Pick<Listed, 'path' | 'size'>,
  buffer?: Buffer,
) => Iterable<Uint8Array>;

/** The entries of a source on a disk, in a commit or in an archive. */
export interface Listing {
  /** A `download` is a file or an archive from a URL. */
  readonly kind: 'disk' | 'commit' | 'archive' | 'download';
  /** For a source that is one file: its name. null for a folder. */
  readonly fileName: string | null;
  /** Returns the `.musterignore` at the top of a folder, or beside a file. null: there is none. */
  rules(): Uint8Array | null;
  /** Yields the top and all below it, in any order. */
  list(isLeftOut: (path: string, isFolder: boolean) => boolean): Iterable<Listed>;
  /** Makes these files readable. */
  open(files: readonly Listed[]): Promise<ReadPieces>;
}

/** Where the sources of unit files are: on the disk, or in a commit. */
export interface Origin {
  /** Returns the folder at which the relative paths of a unit file or drop-in begin. */
  folderOf(file: string): string;
  /**
   * Finds a source, and follows the links that lead to it.
   * @returns its `path`, which is the same however it is named, and its listing
   * @throws {SourceError}
   */
  find(folder: string, source: string): { readonly path: string; readonly listing: Listing };
}

export const rulesName = '.musterignore';
export const maxRulesBytes = 1024 ** 2;
export const pieceBytes = 1024 ** 2;

export function entryOf(path: string, type: Listed['type']): Listed {
  return { path, type, size: 0, isExecutable: false, target: '' };
}

/** Node turns bytes that are not UTF-8 into this character. */
export function isUtf8(name: string): boolean {
  return !name.includes('\uFFFD');
}
