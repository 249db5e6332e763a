const minRestMs = 5;
const maxRestMs = 200;
const gatherMsPerMachine = 2;
const maxGatherMs = 1_000;
/** No more are gathered after a plan of this size, because the lease is not renewed during a plan. */
const enoughUnits = 2_000;

/** Decides how long the scheduler rests after a pass, for one term of a leader. */
export class Pace {
  #waitedMs = 0;
  #gatherMs = 0;
  /** The units in the last plan. Those of a leader's first plan do not count as new. */
  #units = Infinity;

  /** Call this at the start of each pass. */
  begin(): void {
    this.#waitedMs = 0;
    this.#gatherMs = 0;
  }

  /** Notes time in which the pass only waited for etcd, and which needs no rest. */
  waited(ms: number): void {
    this.#waitedMs += ms;
  }

  /**
   * A large launch arrives in many requests. If each were placed at once, hundreds of machines would
   * get one unit at a time, and each would cost a pass of an agent and a write. So the rest grows with
   * the number of machines that the new units can reach.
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
