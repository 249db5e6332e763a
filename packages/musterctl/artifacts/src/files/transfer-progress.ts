import { escapeControls } from '@muster/core';
import type { Terminal } from '@muster/cli-base/output/terminal';

type ProgressTerminal = Pick<Terminal, 'isLive' | 'progress' | 'printError'>;

const liveMs = 100;
const logMs = 10_000;

/** Shows the progress of a transfer: in place on a terminal, and otherwise as periodic lines. */
export class TransferProgress {
  readonly #terminal: ProgressTerminal;
  readonly #signal: AbortSignal | undefined;
  #shownAt = Date.now();
  #loggedAt = Date.now();

  constructor(terminal: ProgressTerminal, signal?: AbortSignal) {
    this.#terminal = terminal;
    this.#signal = signal;
  }

  /** Whether enough time has passed since the last update to call `show` or `pause` again. */
  get isDue(): boolean {
    return Date.now() - this.#shownAt >= liveMs;
  }

  show(line: string): void {
    this.#shownAt = Date.now();
    this.#terminal.progress(escapeControls(line));
    if (this.#terminal.isLive || this.#shownAt - this.#loggedAt < logMs) return;
    this.#loggedAt = this.#shownAt;
    this.#terminal.printError(escapeControls(line));
  }

  /** Shows the line, and yields to the event loop so that signals and I/O are handled. */
  async pause(line: string): Promise<void> {
    this.show(line);
    await new Promise((resolve) => setImmediate(resolve));
    this.#signal?.throwIfAborted();
  }

  close(): void {
    this.#terminal.progress(null);
  }
}
