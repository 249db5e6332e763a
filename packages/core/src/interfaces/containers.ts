import type { ImageInBundle } from '../files/bundle-mounts.ts';
import type { VolumeCheck } from '../model/assignment.ts';
import type { Digest } from '../model/bundle.ts';
import type { RunningContainer } from '../model/unit-state.ts';

/** The text of a Quadlet unit, with its `Files=` paths pointing into the local bundle store. */
export interface QuadletSource {
  readonly unit: string;
  readonly hash: string;
  readonly text: string;
  /** The image in the unit's own files, if any. It stays while `isKept` holds for its bundle. */
  readonly storedImage?:
    (ImageInBundle & { readonly isKept: (bundle: Digest) => Promise<boolean> }) | null;
  /** If set, `provideImages` refuses an image with such a `VOLUME` that no mount covers. */
  readonly volumeCheck?: VolumeCheck | undefined;
}

export interface InspectedContainer {
  readonly container: RunningContainer;
  /** Whether one of its `unkeptVolumes` has new data now. It runs no program, and never rejects. */
  hasNewData(path: string): Promise<boolean>;
}

/**
 * The podman of this machine. All methods are idempotent, and none affects running containers. A
 * method that fails throws an error whose message is one sentence for the user.
 */
export interface ContainerRuntime {
  /** Runs podman's generator. `Systemd.writeFile` accepts the result with the source's hash. */
  generate(source: QuadletSource): Promise<string>;
  /**
   * Resolves when the unit's images are on the machine. There is no timeout.
   * @param signal - cancels the pulls that no other unit waits for
   */
  provideImages(
    source: QuadletSource,
    onPull: (image: string) => void,
    signal: AbortSignal,
  ): Promise<void>;
  /** Returns undefined if the unit has no running container. */
  inspect(source: Pick<QuadletSource, 'unit' | 'text'>): Promise<InspectedContainer | undefined>;
}

export interface ImageQuery {
  readonly unit: string;
  /** The text of a Quadlet file, which need not be stored. */
  readonly file: string;
  /** Whether to ask the registry which image each tag names now. */
  readonly pull: boolean;
  /** Whether to find the digest of the image that each tag names on this machine. */
  readonly withDigests?: boolean;
  /** The secrets that the file names as `--authfile`. */
  readonly logins?: readonly { readonly name: string; readonly value: string }[];
}

export interface ImageDescription {
  /** The image's name in the file. */
  readonly source: string;
  readonly id: string;
  /** The digest in the registry. It is set only for a tag, and with `pull` or `withDigests`. */
  readonly digest?: string;
  /** Whether the tag has stood for another image so far. */
  readonly isNew: boolean;
  /** The paths that the image declares as `VOLUME`. */
  readonly volumes: readonly string[];
}

export interface ImageInspector {
  /** Pulls a unit's images as far as needed, and describes them. No tag of this machine moves. */
  describeImages(query: ImageQuery, signal: AbortSignal): Promise<readonly ImageDescription[]>;
}
