import type { Socket } from 'node:net';

/** If fewer messages are due, each is read at once. */
const minDue = 10;
const minPauseMs = 3;
const maxPauseMs = 100;
/** No call reaches its time limit this early, so a pause never hides the answer of a late one. */
const maxBurstMs = 4_000;

/** The calls since the last moment in which none was open. Signals count like answers. */
export interface Burst {
  readonly ms: number;
  readonly answered: number;
  readonly open: number;
}

/** Returns half the time that the open calls will probably take, so that systemd keeps busy. */
export function pauseMs({ ms, answered, open }: Burst): number {
  if (open < minDue || answered === 0 || ms > maxBurstMs) return 0;
  // The first answers are slow if systemd has to read its load path, and say little about the rest.
  const pause = Math.min(maxPauseMs, ms, (ms / answered) * (open / 2));
  return pause < minPauseMs ? 0 : pause;
}

/**
 * Leaves messages in the socket for a moment while many more are due. Waking up for a message
 * costs more than reading it.
 */
export class ReadPacer {
  readonly #socket: Socket;
  #since = 0;
  #answered = 0;
  #open = 0;
  #expectedSignals = 0;
  #isPaused = false;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  sent(): void {
    this.#open += 1;
    if (this.#open > 1) return;
    this.#since = performance.now();
    this.#answered = 0;
    this.#expectedSignals = 0;
  }

  answered(): void {
    this.#open -= 1;
    this.#received();
  }

  /**
   * systemd runs its queued jobs before it answers the next call. Meanwhile the signal about the
   * end of each job counts like an answer.
   * @param expected - how many more of these signals will come
   */
  signalled(expected: number): void {
    this.#expectedSignals = expected;
    this.#received();
  }

  /** Without an open call, nothing shows that systemd is busy. */
  #outstanding(): number {
    return this.#open === 0 ? 0 : Math.max(this.#open, this.#expectedSignals);
  }

  #received(): void {
    this.#answered += 1;
    if (this.#isPaused || this.#outstanding() < minDue) return;
    this.#isPaused = true;
    // The answers that have arrived with this one are counted first.
    setImmediate(() => this.#pause());
  }

  #pause(): void {
    const ms = pauseMs({
      ms: performance.now() - this.#since,
      answered: this.#answered,
      open: this.#outstanding(),
    });
    this.#isPaused = ms > 0;
    if (!this.#isPaused) return;
    this.#control('readStop');
    setTimeout(() => {
      this.#isPaused = false;
      this.#control('readStart');
    }, ms);
  }

  /**
   * After `Socket.pause`, Node would still wake up to fill its buffer, so this uses the socket's
   * handle. It does nothing if the socket is closed, or if Node has stopped reading by itself.
   */
  #control(method: 'readStop' | 'readStart'): void {
    const handle: unknown = Reflect.get(this.#socket, '_handle');
    if (typeof handle !== 'object' || handle === null) return;
    const act: unknown = Reflect.get(handle, method);
    if (typeof act === 'function' && Reflect.get(handle, 'reading') === true) act.call(handle);
  }
}
