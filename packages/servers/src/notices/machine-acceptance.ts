import { linkSignals, untilAborted } from '@muster/core/runtime/signals';

/**
 * Whether the cluster accepts this machine. It refuses a machine if another one with the same
 * machine-id is alive. A refused musterd keeps running, and its API returns the reason. If it
 * exited, systemd would restart it again and again, and clients would not see the reason.
 */
export class MachineAcceptance {
  #refusal: string | null;
  /** Aborts when `refusal` changes. */
  #changed = new AbortController();

  /** @param refusal - a refusal from an earlier start in this boot; null if there is none */
  constructor(refusal: string | null) {
    this.#refusal = refusal;
  }

  /** The message that explains the refusal, or null if the machine is not refused. */
  get refusal(): string | null {
    return this.#refusal;
  }

  refuse(reason: string): void {
    this.#change(reason);
  }

  accept(): void {
    this.#change(null);
  }

  /**
   * Runs the work whenever the machine is not refused. Resolves when the signal aborts.
   * @param work - has to end when its own signal aborts
   */
  async whileAccepted(
    work: (signal: AbortSignal) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    while (!signal.aborted) {
      using until = linkSignals([signal, this.#changed.signal]);
      if (this.#refusal === null) await work(until.signal);
      else await untilAborted(until.signal);
    }
  }

  #change(refusal: string | null): void {
    if (refusal === this.#refusal) return;
    this.#refusal = refusal;
    const before = this.#changed;
    this.#changed = new AbortController();
    before.abort();
  }
}
