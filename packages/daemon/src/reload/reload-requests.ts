/**
 * Collects requests to reload the configuration. They may arrive before the daemon is ready, or
 * during another reload. Reloads never overlap, and all requests that arrive during a reload are
 * merged into one further reload.
 */
export class ConfigReloadQueue {
  #isRequested = false;
  #serve: (() => Promise<void>) | null = null;
  #serving: Promise<void> = Promise.resolve();
  #isServing = false;

  /** Requests a reload. It will read the configuration after this call, never before. */
  request(): void {
    this.#isRequested = true;
    if (this.#isServing || this.#serve === null) return;
    this.#isServing = true;
    this.#serving = this.#run();
  }

  /** Starts to serve requests, including a pending one. @param reload - must not reject */
  serveWith(reload: () => Promise<void>): void {
    this.#serve = reload;
    if (this.#isRequested) this.request();
  }

  /** Stops serving requests. Resolves when the current reload has ended. */
  async end(): Promise<void> {
    this.#serve = null;
    await this.#serving;
  }

  async #run(): Promise<void> {
    while (this.#isRequested && this.#serve !== null) {
      this.#isRequested = false;
      await this.#serve();
    }
    this.#isServing = false;
  }
}
