import { escapeControls } from '@muster/core/text/printable';
import { formatBytes } from '@muster/core/text/quantities';
import type { Terminal } from './terminal.ts';

type ProgressTerminal = Pick<Terminal, 'isLive' | 'progress' | 'printError'>;

/** How far a transfer has come. Without `total` and `fraction`, only the bytes are shown. */
interface TransferState {
  /** The bytes that have travelled, which for a compressed stream are the compressed ones. */
  readonly bytes: number;
  /** The bytes that will have travelled at the end. */
  readonly total?: number | undefined;
  /** For a compressed stream, the part of its input (0 to 1) from which `bytes` were made. */
  readonly fraction?: number | undefined;
}

const liveMs = 100;
const logMs = 10_000;
/** Buffers fill at the start of a transfer, so its speed is measured only from this time on. */
const warmUpMs = 1000;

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

  /**
   * Begins a transfer, and returns the function that shows its state, which may be called at any
   * rate. A line looks like `Sending app (12M of about 70M, 48 s left)`.
   */
  startTransfer(label: string): (state: TransferState) => void {
    const startedAt = Date.now();
    let baseline: { readonly at: number; readonly bytes: number } | undefined;
    return (state) => {
      const now = Date.now();
      if (now - startedAt >= warmUpMs) baseline ??= { at: now, bytes: state.bytes };
      if (!this.isDue) return;
      const bytesPerMs =
        baseline !== undefined && now - baseline.at >= warmUpMs
          ? (state.bytes - baseline.bytes) / (now - baseline.at)
          : 0;
      this.show(`${label} (${describeTransfer(state, bytesPerMs)})`);
    };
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

function describeTransfer({ bytes, total, fraction }: TransferState, bytesPerMs: number): string {
  const expected = total ?? (fraction ? Math.round(bytes / fraction) : 0);
  if (expected === 0 || expected < bytes) return formatBytes(bytes);

  const about = total === undefined ? 'about ' : '';
  const amount = `${formatBytes(bytes)} of ${about}${formatBytes(expected)}`;
  if (bytesPerMs <= 0 || bytes === expected) return amount;

  const seconds = Math.ceil((expected - bytes) / bytesPerMs / 1000);
  return `${amount}, ${seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`} left`;
}
