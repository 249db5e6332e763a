const minRestMs = 5;
const maxRestMs = 200;
const gatherMsPerMachine = 2;
const maxGatherMs = 1_000;
/** Batching stops at this many new units, because the lease is not renewed during a plan. */
const enoughUnits = 2_000;

/** Decides how long the scheduler pauses after a pass, for one term of a leader. */
export class PassPacer {
  #waitedMs = 0;
  #gatherMs = 0;
  /** The unit count of the last plan. Infinity makes the first plan count no unit as new. */
  #units = Infinity;

  /** Call this at the start of each pass. */
  begin(): void {
    this.#waitedMs = 0;
    this.#gatherMs = 0;
  }

  /** Records time that the pass spent waiting for etcd, which does not lengthen the pause. */
  waited(ms: number): void {
    this.#waitedMs += ms;
  }

  /**
   * Lengthens the pause to batch new units. A large launch arrives in many requests, and placing
   * each at once would cost hundreds of agents a pass and a write for every single unit. So the
   * pause grows with the number of machines that the new units can reach.
   */
  planned({ units, machines }: { readonly units: number; readonly machines: number }): void {
    const added = units - this.#units;
    const reached = added < enoughUnits ? Math.min(added, machines) : 0;
    this.#gatherMs = Math.min(maxGatherMs, gatherMsPerMachine * reached);
    this.#units = units;
  }

  restMs(passMs: number): number {
    const forWork = Math.min(maxRestMs, 4 * (passMs - this.#waitedMs));
    return Math.max(minRestMs, forWork, this.#gatherMs);
  }
}
