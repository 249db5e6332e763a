import { backoffMs } from '@muster/core/runtime/backoff';
import { withTimeout } from '@muster/core/runtime/timeout';
import { moveStatesToLease } from './move-records.ts';
import type { PresenceSession, RegisterOptions } from './presence-options.ts';
import type { RegistrationContext } from './registration.ts';
import { put, unchanged, getKey } from '../store/store.ts';
import type { LeaseRenewal } from '../store/store.ts';

/** Lets `LeaseReplacer` read and change the session of `Presence`. */
interface SessionAccess {
  readonly current: () => PresenceSession | null;
  readonly replace: (session: PresenceSession) => void;
  readonly end: (session: PresenceSession, reason: string) => void;
}

/**
 * A paused etcd leader considers the lease expired after 6 s at the earliest. The election and the
 * next renewal take up to 4.5 s of that, so the probe of the members must be short.
 */
const probeTimeoutMs = 1000;
/** The agent writes its states again when the session changes, normally within this time. */
const republishMs = 1000;
const maxRetryMs = 10_000;

/**
 * Moves the machine to a new lease if etcd has a new leader and a member is silent. That member may
 * be the former leader, and only paused. When it continues, all leases that it knows seem expired,
 * and it often revokes them before it learns of the election (etcd issue 15247, also in 3.5.16).
 * It cannot know the new lease. The presence record exists throughout.
 */
export class LeaseReplacer {
  readonly #parts: RegistrationContext;
  readonly #session: SessionAccess;
  /** The raft term in the last renewal. */
  #seenTerm = 0;
  /** All members have responded in this raft term, so none of them is a paused former leader. */
  #safeTerm = 0;
  /** When the new lease was requested. Infinity unless the presence may be on either lease. */
  #newLeaseAt = Infinity;
  #attempts = 0;
  /** The monotonic time in ms before which a failed exchange is not repeated. */
  #retryAt = -Infinity;
  #running: Promise<void> = Promise.resolve();

  constructor(parts: RegistrationContext, session: SessionAccess) {
    this.#parts = parts;
    this.#session = session;
  }

  /** Records the raft term of a renewal, and returns whether `runIfDue` has to be called. */
  isDueAfter(session: PresenceSession, { raftTerm = 0 }: LeaseRenewal): boolean {
    this.#seenTerm = raftTerm;
    return this.#isDue(session);
  }

  /**
   * Returns the time from which an answered renewal counts. During an exchange the presence may
   * already be on the new lease, which that renewal has not extended.
   */
  limit(sentAt: number): number {
    return Math.min(sentAt, this.#newLeaseAt);
  }

  /** Exchanges the lease if needed, and never rejects. After a failure, a later renewal retries. */
  runIfDue(options: RegisterOptions): Promise<void> {
    const session = this.#session.current();
    if (session === null || !this.#isDue(session)) return Promise.resolve();
    this.#running = this.#run(session, options).catch((err: unknown) => {
      this.#parts.log.debug({ err }, 'could not move this machine to a new lease');
    });
    return this.#running;
  }

  /** Resolves when no exchange is running. A new registration must wait for that. */
  ended(): Promise<void> {
    return this.#running;
  }

  #isDue({ raftTerm }: PresenceSession): boolean {
    const isExposed = this.#seenTerm > Math.max(raftTerm, this.#safeTerm);
    if (!isExposed) this.#attempts = 0;
    return isExposed && this.#parts.clock.monotonic() >= this.#retryAt;
  }

  async #run(old: PresenceSession, options: RegisterOptions): Promise<void> {
    const { store, keys, machineId, clock, log, closing } = this.#parts;
    const raftTerm = this.#seenTerm;
    this.#attempts += 1;
    this.#retryAt = clock.monotonic() + backoffMs(this.#attempts, 500, maxRetryMs);
    if (await this.#doAllAnswer()) {
      this.#safeTerm = raftTerm;
      return;
    }
    if (closing.aborted || this.#session.current() !== old) return;
    const lease = await this.#movePresence(old, options);
    if (lease === null) return;
    log.info({ lease }, 'etcd has a new leader; this machine took a new lease');
    // An agent that cannot reach systemd rewrites no states, so the remaining ones are moved here.
    await clock.sleep(republishMs, closing);
    await moveStatesToLease({ store, keys, machine: machineId, from: old.lease, to: lease });
  }

  async #doAllAnswer(): Promise<boolean> {
    const { probeMembers, clock, closing } = this.#parts;
    const probe = probeMembers().catch(() => null);
    const members = await withTimeout(probe, probeTimeoutMs, clock, closing);
    return members !== null && members.length > 0 && members.every(({ answers }) => answers);
  }

  /** Moves the presence to a new lease and returns that, or null after a concurrent change. */
  async #movePresence(
    old: PresenceSession,
    { leaseStore }: RegisterOptions,
  ): Promise<string | null> {
    const { store, identity, keys, machineId, clock, record, listeners, facts } = this.#parts;
    const key = keys.machine(machineId);
    await identity.ensure();
    const sentAt = clock.monotonic();
    const { lease, raftTerm = 0 } = await store.grantLease(old.ttlMs / 1000);
    // Save the new lease first: the write below may arrive late, so the old one is not resumed.
    await leaseStore.save({ leaseId: lease, bootId: facts().bootId, token: old.token, raftTerm });
    const { stored } = (await record.read()) ?? {};
    // A lease that was granted this long ago would leave no time for its first renewal.
    const isStale = clock.monotonic() - sentAt > old.ttlMs / 8;
    if (stored?.lease !== old.lease || isStale) return null;
    this.#newLeaseAt = sentAt;
    try {
      await listeners.notifyBefore({ sentAt, ttlMs: old.ttlMs });
      const { succeeded, gets } = await store.txn({
        compare: [identity.fence(), unchanged(key, stored.modRevision)],
        success: [put(key, stored.value, lease)],
        failure: [getKey(key)],
      });
      // An attempt whose response was lost may have been applied.
      const isMoved = succeeded || gets[0]?.keys[0]?.lease === lease;
      if (!isMoved || this.#session.current() !== old) return null;
      this.#session.replace({ ...old, lease, sentAt, raftTerm });
      return lease;
    } catch (error) {
      this.#session.end(old, 'it is not known which lease its record has');
      throw error;
    } finally {
      this.#newLeaseAt = Infinity;
    }
  }
}
