import type { AgentRegistry } from '@muster/core/interfaces/agent-registry';
import type { LeaseTerm } from '@muster/core/model/lease-term';
import type { Unsubscribe } from '@muster/core/runtime/clock';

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
   * Announces an expired lease, even if this machine's clock still considers it valid. Units with
   * `OnPartition=stop` then stop, and cannot start until there is a new lease.
   * @param now - monotonic time in ms
   */
  notifyEnd(now: number, ttlMs: number): Promise<void> {
    return this.notifyBefore({ sentAt: now - ttlMs, ttlMs });
  }

  /** Waits for all listeners. Rejects if one of them does. */
  async notifyBefore(term: LeaseTerm): Promise<void> {
    await Promise.all([...this.#before].map((listener) => listener(term)));
  }
}
