import type { SdNotifier } from './sd-notify.ts';

/** The timeout for a graceful stop. After that musterd exits, which is as safe as a crash. */
export const stopWithinMs = 5_000;
/** The extra time that musterd requests from systemd, and how often it does so. */
const extendByMs = 30_000;
const extendEveryMs = 5_000;

/** Ends musterd if a graceful stop takes too long because etcd or systemd does not answer. */
export class StopDeadline {
  readonly #notifier: Pick<SdNotifier, 'extendTimeout'>;
  readonly #onLate: () => void;
  #timer: NodeJS.Timeout | null = null;
  #extendedAt = -Infinity;

  constructor(notifier: Pick<SdNotifier, 'extendTimeout'>, onLate: () => void) {
    this.#notifier = notifier;
    this.#onLate = onLate;
  }

  /** Has to be called when musterd is told to stop. */
  begin(): void {
    this.#timer = setTimeout(this.#onLate, stopWithinMs).unref();
  }

  /** Restarts the timeout, here and in systemd. Call it again before the timeout expires. */
  extend(status: string): void {
    this.#timer?.refresh();
    const now = performance.now();
    if (now - this.#extendedAt < extendEveryMs) return;
    this.#extendedAt = now;
    void this.#notifier.extendTimeout(extendByMs, status);
  }
}
