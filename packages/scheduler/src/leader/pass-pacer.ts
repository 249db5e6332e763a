const minRestMs = 5;
const maxRestMs = 200;

/** Decides how long the scheduler pauses after a pass, for one term of a leader. */
export class PassPacer {
  #waitedMs = 0;

  /** Call this at the start of each pass. */
  begin(): void {
    this.#waitedMs = 0;
  }

  /** Records time that the pass spent waiting for etcd, which does not lengthen the pause. */
  waited(ms: number): void {
    this.#waitedMs += ms;
  }

  restMs(passMs: number): number {
    return Math.max(minRestMs, Math.min(maxRestMs, 4 * (passMs - this.#waitedMs)));
  }
}
