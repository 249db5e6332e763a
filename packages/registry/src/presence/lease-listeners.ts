import type { AgentRegistry, LeaseTerm, Unsubscribe } from '@muster/core';

/** The callbacks of `AgentRegistry.onLease` and `AgentRegistry.beforeLease`. */
export class LeaseListeners implements Pick<AgentRegistry, 'onLease' | 'beforeLease'> {
  readonly #after = new Set<(term: LeaseTerm) => void>();
  readonly #before = new Set<(term: LeaseTerm) => Promise<void>>();

  onLease(listener: (term: LeaseTerm) => void): Unsubscribe {
    this.#after.add(listener);
    return () => this.#after.delete(listener);
  }

  beforeLease(listener: (term: LeaseTerm) => Promise<void>): Unsubscribe {
    this.#before.add(listener);
    return () => this.#before.delete(listener);
  }

  notify(term: LeaseTerm): void {
    for (const listener of this.#after) listener(term);
  }

  /**
   * Announces a term that is over already, whatever the machine's own clock says of the last one.
   * Units with `OnPartition=stop` end, and cannot start until there is a new term.
   * @param now - boot-clock ms
   */
  notifyEnd(now: number, ttlMs: number): Promise<void> {
    return this.notifyBefore({ sentAt: now - ttlMs, ttlMs });
  }

  /** Waits for all listeners. Rejects if one of them does. */
  async notifyBefore(term: LeaseTerm): Promise<void> {
    await Promise.all([...this.#before].map((listener) => listener(term)));
  }
}
