/** The stored text of a unit that was written as a Quadlet file. */
export interface QuadletSource {
  readonly unit: string;
  readonly hash: string;
  readonly text: string;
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
