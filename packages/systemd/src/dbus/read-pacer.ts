import type { Socket } from 'node:net';

/** With fewer open calls, each answer is read at once. */
const minOpenCalls = 10;
const minPauseMs = 3;
const maxPauseMs = 100;
/** No call reaches its time limit this early, so a pause never hides the answer of a late one. */
const maxBurstMs = 4_000;

/** The calls since the last moment in which none was open. */
export interface Burst {
  readonly ms: number;
  readonly answered: number;
  readonly open: number;
}

/** Returns half the time that the open calls will probably take, so that systemd keeps busy. */
export function pauseMs({ ms, answered, open }: Burst): number {
  if (open < minOpenCalls || answered === 0 || ms > maxBurstMs) return 0;
  // The first answers are slow if systemd has to read its load path, and say little about the rest.
  const pause = Math.min(maxPauseMs, ms, (ms / answered) * (open / 2));
  return pause < minPauseMs ? 0 : pause;
}

/**
 * Leaves answers in the socket for a moment while many calls are open. Waking up for a message
 * costs more than reading it.
 */
export class ReadPacer {
  readonly #socket: Socket;
  #since = 0;
  #answered = 0;
  #open = 0;
  #isPaused = false;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  sent(): void {
    this.#open += 1;
    if (this.#open > 1) return;
    this.#since = performance.now();
    this.#answered = 0;
  }

  answered(): void {
    this.#open -= 1;
    this.#answered += 1;
    if (this.#isPaused || this.#open < minOpenCalls) return;
    this.#isPaused = true;
    // The answers that have arrived with this one are counted first.
    setImmediate(() => this.#pause());
  }

  #pause(): void {
    const ms = pauseMs({
      ms: performance.now() - this.#since,
      answered: this.#answered,
      open: this.#open,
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
