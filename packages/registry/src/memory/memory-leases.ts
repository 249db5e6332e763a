import type { Clock } from '@muster/core/runtime/clock';
import type { LeaseTimeToLive } from '../store/store.ts';

interface Lease {
  readonly owner: string;
  readonly ttlSeconds: number;
  /**
   * Used without a clock: each call of `left` takes away one second, down to 1. A renewal resets
   * it.
   */
  leftSeconds: number;
  /** The monotonic time in ms at which the lease ends. Used only with a clock. */
  endsAt: number;
}

/**
 * The leases of a store in memory. With a clock they end by time, otherwise only when they are
 * deleted.
 */
export class MemoryLeases {
  readonly #clock: Pick<Clock, 'monotonic'> | null;
  readonly #leases = new Map<string, Lease>();
  #next = 1;
  #raftTerm = 1;

  constructor(clock: Pick<Clock, 'monotonic'> | null) {
    this.#clock = clock;
  }

  grant(owner: string, ttlSeconds: number): { lease: string; ttlSeconds: number } {
    const lease = String(this.#next++);
    const endsAt = this.#now() + ttlSeconds * 1000;
    this.#leases.set(lease, { owner, ttlSeconds, leftSeconds: ttlSeconds, endsAt });
    return { lease, ttlSeconds };
  }

  /** Renews a lease. Returns its new TTL in seconds, or 0 if it does not exist. */
  renew(id: string): number {
    const lease = this.#leases.get(id);
    // An overdue lease cannot be renewed, even if it has not been removed yet.
    if (lease === undefined || this.#isOverdue(lease)) return 0;
    this.#prolong(lease);
    return lease.ttlSeconds;
  }

  /** Starts a new raft term and extends all leases, as a newly elected leader of etcd does. */
  renewAll(extraMs: number): void {
    this.#raftTerm += 1;
    for (const lease of this.#leases.values()) this.#prolong(lease, extraMs);
  }

  left(id: string): LeaseTimeToLive | null {
    const lease = this.#leases.get(id);
    if (lease === undefined || this.#isOverdue(lease)) return null;
    lease.leftSeconds = Math.max(1, lease.leftSeconds - 1);
    const leftSeconds =
      this.#clock === null ? lease.leftSeconds : Math.floor((lease.endsAt - this.#now()) / 1000);
    return { leftSeconds, grantedSeconds: lease.ttlSeconds, raftTerm: this.#raftTerm };
  }

  /** Makes the leases of a machine report one second left, until they are renewed. */
  runOut(owner: string): void {
    for (const lease of this.#leases.values()) if (lease.owner === owner) lease.leftSeconds = 1;
  }

  /** Returns the ids of the leases that were granted to a machine. */
  of(owner: string): string[] {
    return [...this.#leases].filter(([, lease]) => lease.owner === owner).map(([id]) => id);
  }

  overdue(): string[] {
    const now = this.#now();
    return [...this.#leases].filter(([, { endsAt }]) => endsAt <= now).map(([id]) => id);
  }

  has(id: string): boolean {
    return this.#leases.has(id);
  }

  delete(id: string): void {
    this.#leases.delete(id);
  }

  clear(): void {
    this.#leases.clear();
  }

  #prolong(lease: Lease, extraMs = 0): void {
    lease.leftSeconds = lease.ttlSeconds;
    lease.endsAt = this.#now() + lease.ttlSeconds * 1000 + extraMs;
  }

  #isOverdue({ endsAt }: Lease): boolean {
    return this.#clock !== null && endsAt <= this.#now();
  }

  #now(): number {
    return this.#clock?.monotonic() ?? 0;
  }
}
