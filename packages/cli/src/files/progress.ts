import { printable } from '../output/plain-text.ts';
import type { Terminal } from '../output/terminal.ts';

const liveMs = 100;
const logMs = 10_000;

/** Shows how far long work is: in place on a terminal, and elsewhere as a line now and then. */
export class Progress {
  readonly #terminal: Pick<Terminal, 'isLive' | 'progress' | 'printError'>;
  readonly #signal: AbortSignal | undefined;
  #shownAt = Date.now();
  #loggedAt = Date.now();

  constructor(
    terminal: Pick<Terminal, 'isLive' | 'progress' | 'printError'>,
    signal?: AbortSignal,
  ) {
    this.#terminal = terminal;
    this.#signal = signal;
  }

  /** Whether it is time for `show` or `pause`. */
  get isDue(): boolean {
    return Date.now() - this.#shownAt >= liveMs;
  }

  show(line: string): void {
    this.#shownAt = Date.now();
    this.#terminal.progress(printable(line));
    if (this.#terminal.isLive || this.#shownAt - this.#loggedAt < logMs) return;
    this.#loggedAt = this.#shownAt;
    this.#terminal.printError(printable(line));
  }

  /** Shows the line, and lets signals and connections be handled amid synchronous work. */
  async pause(line: string): Promise<void> {
    this.show(line);
    await new Promise((resolve) => setImmediate(resolve));
    this.#signal?.throwIfAborted();
  }

  close(): void {
    this.#terminal.progress(null);
  }
}
