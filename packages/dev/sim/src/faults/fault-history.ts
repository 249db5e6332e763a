interface ActiveFault {
  readonly kind: string;
  isOver: boolean;
}

/** Faults that leave a machine with an outdated snapshot of the store, without an error. */
const hidingFaults: ReadonlySet<string> = new Set(['lost-events']);
/** The registry reads all records again every five minutes, which corrects such a snapshot. */
const resyncMs = 310_000;

/**
 * Records which faults each machine and the store have and had. The checker accepts an exception to
 * an invariant only if a recorded fault explains it.
 */
export class FaultHistory {
  readonly #now: () => number;
  readonly #active = new Map<string, Set<ActiveFault>>();
  readonly #endedAt = new Map<string, number>();
  readonly #abruptEndedAt = new Map<string, number>();
  readonly #outdatedUntil = new Map<string, number>();

  constructor(now: () => number) {
    this.#now = now;
  }

  /**
   * @param where - a machine, `store`, `programs`, or `way` for writes that arrive late
   * @returns ends the fault
   */
  begin(where: string, kind: string): () => void {
    const active = this.#active.get(where) ?? new Set();
    this.#active.set(where, active);
    const fault: ActiveFault = { kind, isOver: false };
    if (hidingFaults.has(kind)) this.#outdatedUntil.set(where, this.#now() + resyncMs);
    active.add(fault);
    return () => {
      if (fault.isOver) return;
      fault.isOver = true;
      active.delete(fault);
      this.#endedAt.set(where, this.#now());
      if (kind !== 'upgrade') this.#abruptEndedAt.set(where, this.#now());
    };
  }

  hasFault(where: string): boolean {
    return (this.#active.get(where)?.size ?? 0) > 0;
  }

  /** Returns when a place last had a fault: now, if it still has one; -Infinity: never. */
  lastFaultAt(where: string): number {
    return this.hasFault(where) ? this.#now() : (this.#endedAt.get(where) ?? -Infinity);
  }

  /** Whether a place had a fault within the last `ms`. */
  hadFault(where: string, ms: number): boolean {
    return this.lastFaultAt(where) >= this.#now() - ms;
  }

  /** Whether a place had a fault within the last `ms`, other than a graceful stop of musterd. */
  hadAbruptFault(where: string, ms: number): boolean {
    const now = [...(this.#active.get(where) ?? [])].some(({ kind }) => kind !== 'upgrade');
    return now || (this.#abruptEndedAt.get(where) ?? -Infinity) >= this.#now() - ms;
  }

  /** Whether a machine may decide from an outdated snapshot although etcd answers all its calls. */
  mayBeOutdated(where: string): boolean {
    const isIn = [...(this.#active.get(where) ?? [])].some(({ kind }) => hidingFaults.has(kind));
    return isIn || this.#now() < (this.#outdatedUntil.get(where) ?? -Infinity);
  }

  /** Whether this was the only fault in the whole cluster within the last `ms`. */
  wasOnlyFault(where: string, kind: string, ms: number): boolean {
    const now = [...this.#active].flatMap(([place, active]) =>
      [...active].filter((fault) => place !== where || fault.kind !== kind),
    );
    const since = this.#now() - ms;
    return now.length === 0 && [...this.#endedAt.values()].every((at) => at < since);
  }

  /** Returns when there was last a fault anywhere. */
  lastFaultAnywhere(): number {
    return Math.max(-Infinity, ...[...this.#active.keys()].map((where) => this.lastFaultAt(where)));
  }

  /** Lists the current faults, for messages. */
  describe(): string {
    const all = [...this.#active].flatMap(([where, active]) =>
      [...active].map(({ kind }) => `${where}: ${kind}`),
    );
    return all.length === 0 ? 'nothing' : all.sort().join(', ');
  }
}
