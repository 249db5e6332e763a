import type { FileEntry, Manifest } from '@muster/core/files/manifest';
import type { FileSource } from '@muster/core/files/sources';
import type { Digest } from '@muster/core/model/bundle';
import type { FileChunkReader } from '@muster/files/stream/pack';
import type { ProgramFile } from '@muster/files/sources/foreign-programs';
import type { LikelySecret } from '@muster/files/sources/read-bundle';

export {
  changedWhileReadMessage,
  displayPath,
  FileSourceError,
  MissingSourceError,
  tooLargeError,
} from '@muster/files/sources/source-errors';

/** The content of a source, as musterctl has read it. */
export interface LocalBundle {
  readonly manifest: Manifest;
  /** Reads a file again for the upload. It may have changed since the manifest was made. */
  readonly read: FileChunkReader;
  /** Replaces `read` in an upload, if the files come as the gzip stream that the cluster takes. */
  readonly pack?: (files: readonly FileEntry[]) => Promise<AsyncIterable<Uint8Array>>;
  /** The source as the unit file names it. A URL lacks its query string, which may hold a token. */
  readonly label: string;
  /** Where the source is on the disk or in the commit. Absent for a URL. */
  readonly path?: string;
  /** The keys by which a URL or a build finds this bundle again, and a build's marks. */
  readonly downloads?: readonly string[];
  /** Whether `LoadCredential=` or `EnvironmentFile=` uses it. Plans then hide its content. */
  readonly isCredential?: boolean;
  /** Whether a build has made it. Plans then hide its content, which may have the build's secrets. */
  readonly isBuilt?: boolean;
  /** Whether a `!NAME` rule in the source's .musterignore names a path. */
  readonly isAllowed?: (path: string) => boolean;
  /** Absent if the bundle comes from the cluster. */
  readonly programs?: readonly ProgramFile[];
  readonly likelySecrets?: readonly LikelySecret[];
}

export type LocalBundles = ReadonlyMap<Digest, LocalBundle>;

/** Supplies the sources that `build:` in muster.yaml makes. `folder` is that of the unit file. */
export interface BuildOutputs {
  includes(source: FileSource, folder: string): boolean;
  /**
   * @param withMountPoints - turns a cache key into that of the bundle with the unit's mount points
   * @returns a digest that no bundle has, if the source has yet to be built
   * @throws {FileSourceError}
   */
  read(
    source: FileSource,
    folder: string,
    withMountPoints: (key: string) => string,
  ): Promise<LocalBundle | Digest>;
}
