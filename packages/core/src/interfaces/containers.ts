import type { ImageInBundle } from '../files/bundle-mounts.ts';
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
  inspect(source: Pick<QuadletSource, 'unit' | 'text'>): Promise<RunningContainer | undefined>;
}
