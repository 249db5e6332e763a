import type { StoredImage } from '../files/place-files.ts';
import type { Digest } from '../model/tree.ts';

/** The text of a unit that was written as a Quadlet file. Its paths of files lead to the store. */
export interface QuadletSource {
  readonly unit: string;
  readonly hash: string;
  readonly text: string;
  /** The image that the unit brings along. Such an image stays while `isKept` is true of its tree. */
  readonly storedImage?:
    (StoredImage & { readonly isKept: (tree: Digest) => Promise<boolean> }) | null;
}

/**
 * The podman of this machine. No method changes what runs, and each can be repeated. A method that
 * fails throws an error whose message is one sentence for the user.
 */
export interface Containers {
  /** Returns the text of the service, which `Systemd.writeFile` accepts with the source's hash. */
  generate(source: QuadletSource): Promise<string>;
  /**
   * Resolves when the unit's images are on the machine. There is no time limit.
   * @param signal - ends the pulls that no other unit waits for
   */
  provideImages(
    source: QuadletSource,
    onPull: (image: string) => void,
    signal: AbortSignal,
  ): Promise<void>;
}
