/*
 * How a machine shows the cluster that it is alive.
 *
 * The machine keeps its presence, the record `machine/<id>`, on an etcd lease. If the renewals
 * stop, etcd deletes the record, and the leader may start the machine's units elsewhere. A session
 * is the time during which this process has the record on one lease. The states are:
 *
 * - Unregistered: there is no session, and registration is retried until it succeeds. If the record
 *   is still on the lease that an earlier musterd has saved in this boot, that lease is resumed.
 *   Otherwise the machine takes a new one.
 * - Registered: one loop renews the lease, and another checks and updates the record, so that a
 *   slow write never delays a renewal. The machine is unregistered again when etcd answers that the
 *   lease is gone, or that the record is no longer on it. An unanswered renewal does not end the
 *   session, because the lease may still exist. After an election in etcd, the record may move to a
 *   new lease without a gap (`lease-exchange.ts`).
 * - Away: musterd has stopped, but the units run on. `park` has moved the record to a longer lease
 *   that nobody renews, so that an upgrade of musterd moves no unit.
 * - Shut down: all units have ended, and `handOver` has deleted the record. The leader can start
 *   them elsewhere without waiting for the lease.
 * - Refused: the record is from another boot and is still being renewed, so another machine has the
 *   same machine-id (`duplicate-machine.ts`). This object then writes nothing more.
 *
 * If musterd dies, nothing is written. The next one resumes the lease if it starts in time, and the
 * leader never sees the machine as absent.
 *
 * These rules must always hold:
 *
 * - The machine never overestimates its lease. It counts the TTL from when it sent the last
 *   answered renewal, and etcd counts from when that arrived. So a unit with `OnPartition=stop`
 *   ends here before it can start elsewhere, as docs/internals/partition-proof.md proves.
 * - A machine that finds its record missing has those units stopped before it takes a new lease.
 *   They may run elsewhere by now, and the new lease would keep them running here too.
 * - Each write of the record compares its lease or its revision. A request that arrives late, or
 *   from an earlier boot, therefore cannot overwrite a newer registration.
 */

import type { LeaseTerm } from '@muster/core/model/lease-term';
import type { Revision } from '@muster/core/model/unit';
import { backoffMs } from '@muster/core/runtime/backoff';
import type { Clock, Unsubscribe } from '@muster/core/runtime/clock';
import {
  DuplicateMachineError,
  StoreUnavailableError,
  StoreUntrustedError,
} from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import { RegistrationThrottle } from './registration-throttle.ts';
import { LeaseReplacer } from './lease-exchange.ts';
import { LeaseListeners } from './lease-listeners.ts';
import type { PresenceOptions, PresenceSession, RegisterOptions } from './presence-options.ts';
import { OwnPresenceStore } from './presence-record.ts';
import { moveRecordsToLease } from './move-records.ts';
import { renewalDeadlineMs, leaseRenewIntervalMs } from '../store/renewal-times.ts';
import { sleepUntilAborted } from '../store/sleep.ts';
import { registerOnNewLease, resumeLease } from './registration.ts';
import type { RegistrationContext } from './registration.ts';
import type { MachineSelfReport, PresenceContent, OsStatusPublisher } from './presence-record.ts';
import { deregisterMachine } from './hand-over.ts';
import { isErrorResponse } from '../store/connectivity.ts';

const retryMs = 500;
const maxRetryMs = 5000;

/** How often the record is checked in case another process has changed it. */
const checkIntervalMs = 30_000;
const stopRetryMs = 250;
/** Limits retries while musterd stops, which may take only 5 s in all. */
const stopTimeoutMs = 3000;

/**
 * Keeps the presence record of this machine in etcd, on a lease that it renews until `close`.
 * Without changes it writes nothing but renewals. If the lease ends, the machine registers again.
 */
export class PresenceHeartbeat {
  readonly system: OsStatusPublisher;
  /** Whether the machine has units with `OnPartition=stop`. It then renews its lease more often. */
  isUrgent = false;
  readonly #options: PresenceOptions;
  readonly #record: OwnPresenceStore;
  readonly #parts: RegistrationContext;
  readonly #exchange: LeaseReplacer;
  readonly #changed = new Listeners();
  readonly listeners = new LeaseListeners();
  readonly #closing = new AbortController();
  /** Aborts to make `#checkRegularly` check the record at once. */
  #checkNow = new AbortController();
  /** Aborts when the session ends, so that `#keepLease` continues with the next one at once. */
  #ended = new AbortController();
  #facts: MachineSelfReport | null = null;
  /** When the machine began to shut down, ms since the epoch. Null if it is not shutting down. */
  #shutdownAt: number | null = null;
  #session: PresenceSession | null = null;
  #mustCheck = false;
  #term: LeaseTerm | null = null;
  #running: Promise<unknown> = Promise.resolve();

  constructor(options: PresenceOptions) {
    this.#options = options;
    this.#record = new OwnPresenceStore(options);
    this.#parts = {
      ...options,
      record: this.#record,
      throttle: new RegistrationThrottle(options.clock, this.#closing.signal),
      listeners: this.listeners,
      facts: () => this.#currentFacts(),
      closing: this.#closing.signal,
    };
    this.#exchange = new LeaseReplacer(this.#parts, {
      current: () => this.#session,
      replace: (session) => {
        this.#ended.abort();
        this.#setSession(session);
      },
      end: (session, reason) => this.#endSession(session, reason),
    });
    this.system = {
      report: (system) => {
        this.#record.system = system;
        this.doubt();
      },
      goDown: (system, permission) =>
        this.#record.goDown(() => this.#session, system, permission).finally(() => this.doubt()),
    };
  }

  /** The id of the lease for this machine's records. Null if the machine is not registered. */
  session(): string | null {
    return this.#session?.lease ?? null;
  }

  /** The start and TTL of the last successful renewal. Null if the machine is not registered. */
  lease(): LeaseTerm | null {
    return this.#session === null ? null : this.#term;
  }

  /** The revision of the presence record when this session began. Null if not registered. */
  registeredAt(): Revision | null {
    return this.#session?.registeredAt ?? null;
  }

  /** Calls the listener when a session begins or ends. */
  onChange(listener: () => void): Unsubscribe {
    return this.#changed.add(listener);
  }

  /**
   * Resolves when the machine is registered, and waits while etcd is unavailable or not trusted.
   * Call it only once: the machine then stays registered until `close`.
   * @throws {DuplicateMachineError} Another running machine has this machine-id.
   * @throws {StoreUnavailableError} The presence was closed meanwhile.
   */
  async register(machine: MachineSelfReport, options: RegisterOptions): Promise<void> {
    this.#facts = machine;
    await this.#registerWithRetries(options);
    this.#running = Promise.all([this.#keepLease(options), this.#checkRegularly(options)]);
  }

  /**
   * Publishes the machine's facts if they have changed. After a failure it tries again in the
   * background. Never rejects.
   * @returns whether the store has these facts
   */
  async update(machine: MachineSelfReport): Promise<boolean> {
    this.#facts = machine;
    const session = this.#session;
    try {
      if (session !== null && (await this.#record.write(session, this.#currentFacts(), null)))
        return true;
    } catch (err) {
      this.#options.log.debug({ err }, 'could not publish the changed facts of this machine');
    }
    this.doubt();
    return false;
  }

  /** Triggers a check whether the presence record still belongs to this machine. */
  doubt(): void {
    this.#mustCheck = true;
    this.#checkNow.abort();
  }

  /**
   * Ends the registration for a graceful stop of musterd: the presence record, marked as away, and
   * all states move to a new lease. Until that ends, the leader leaves the units on this machine.
   * @throws {StoreUnavailableError}
   */
  async park(awaySeconds: number): Promise<void> {
    await this.close();
    const session = this.#session;
    const facts = this.#facts;
    if (session === null || facts === null) return;
    const { store, keys, clock } = this.#options;
    const sentAt = clock.monotonic();
    const { lease: to, ttlSeconds } = await retryUnanswered(clock, () =>
      store.grantLease(awaySeconds),
    );
    const at = clock.now();
    const value = this.#record.encode({ ...facts, awaySince: at, at }, session.token);
    const options = { store, keys, machine: facts.id, value, from: session.lease, to };
    await retryUnanswered(clock, () => moveRecordsToLease(options));
    this.#setTerm({ ttlMs: ttlSeconds * 1000 }, sentAt);
    this.#setSession(null);
  }

  /**
   * Publishes that the machine is shutting down: it gets no new units, and units that fail there
   * count as stopped by the shutdown. Never rejects.
   */
  async announceShutdown(): Promise<void> {
    this.#shutdownAt ??= this.#options.clock.now();
    if (this.#facts !== null) await this.update(this.#facts);
  }

  /**
   * Ends the registration of a machine that shuts down and whose units have all ended. The leader
   * can then start the units elsewhere at once.
   * @throws {StoreUnavailableError} The lease then ends by itself.
   */
  async handOver(): Promise<void> {
    await this.close();
    const session = this.#session;
    if (session === null) return;
    const { clock } = this.#options;
    await this.listeners.notifyEnd(clock.monotonic(), session.ttlMs);
    const options = { ...this.#options, machine: this.#currentFacts(), lease: session.lease };
    await retryUnanswered(clock, () => deregisterMachine(options));
    this.#setSession(null);
  }

  /** Stops renewing the lease, which then ends by itself. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
  }

  /** Tries to register until it succeeds. */
  async #registerWithRetries(options: RegisterOptions): Promise<void> {
    const { clock, log } = this.#options;
    const { signal } = this.#closing;
    for (let failures = 0; !signal.aborted;) {
      try {
        const session =
          (await resumeLease(this.#parts, options)) ??
          (await registerOnNewLease(this.#parts, options));
        if (session !== null) return this.#setSession(session);
      } catch (error) {
        if (error instanceof DuplicateMachineError) throw error;
        failures += 1;
        if (failures === 1)
          log.warn({ err: error }, 'cannot register this machine, will try again');
        const isUntrusted = error instanceof StoreUntrustedError;
        const pauseMs = isUntrusted ? maxRetryMs : backoffMs(failures, 100, retryMs);
        await clock.sleep(pauseMs, signal);
      }
    }
    throw new StoreUnavailableError('the registry was closed while this machine was registered');
  }

  /** Renews the lease until `close`. No other work runs here that could delay a renewal. */
  async #keepLease(options: RegisterOptions): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#closing;
    while (!signal.aborted) {
      const session = this.#session;
      if (session === null) {
        await this.#exchange.ended();
        await this.#registerAgain(options);
        continue;
      }
      const beganAt = clock.monotonic();
      const sentAt = await this.#renew(session);
      // The pause counts from the request, so that a slow response does not delay the next one.
      const tookMs = clock.monotonic() - (sentAt ?? beganAt);
      const intervalMs =
        sentAt === null ? retryMs : leaseRenewIntervalMs(session.ttlMs, this.isUrgent);
      const pauseMs = Math.max(0, intervalMs - tookMs);
      if (this.#session === session) {
        await sleepUntilAborted(clock, pauseMs, [signal, this.#ended.signal]);
      }
    }
  }

  /** Checks the record at intervals, and at once after `doubt`. */
  async #checkRegularly(options: RegisterOptions): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#closing;
    while (!signal.aborted) {
      this.#checkNow = new AbortController();
      if (!this.#mustCheck)
        await sleepUntilAborted(clock, checkIntervalMs, [signal, this.#checkNow.signal]);
      if (this.#session !== null && !signal.aborted) {
        this.#mustCheck = false;
        await this.#exchange.runIfDue(options);
        if (!(await this.#checkRecord())) this.#mustCheck = true;
      }
      // A failed check is retried after a pause.
      if (this.#mustCheck) await clock.sleep(retryMs, signal);
    }
  }

  /**
   * Sends one renewal, and ends the session if the lease is gone.
   * @returns the monotonic time at which the answered renewal was sent, or null without a response
   */
  async #renew(session: PresenceSession): Promise<number | null> {
    const { store, clock, log, onRenewal } = this.#options;
    const { lease, ttlMs } = session;
    const beganAt = clock.monotonic();
    try {
      const renewal = await store.renewLease(lease, renewalDeadlineMs(ttlMs));
      const { ttlSeconds, sentAfterMs } = renewal;
      const sentAt = beganAt + sentAfterMs;
      onRenewal?.(ttlSeconds === 0 ? 'gone' : 'renewed');
      if (ttlSeconds === 0) await this.#loseLease(session);
      else if (this.#session === session) {
        this.#setTerm(session, this.#exchange.limit(sentAt));
        if (this.#exchange.isDueAfter(session, renewal)) this.doubt();
      }
      return sentAt;
    } catch (error) {
      onRenewal?.('unanswered');
      log.debug({ err: error }, 'could not renew the presence of this machine');
      return null;
    }
  }

  /** Checks the record and publishes changed facts. Returns false if a retry is needed. */
  async #checkRecord(): Promise<boolean> {
    const session = this.#session;
    if (session === null || this.#closing.signal.aborted) return true;
    try {
      const present = await this.#record.read();
      if (present?.stored.lease !== session.lease) {
        this.#endSession(session, 'its record was removed or taken over');
        return true;
      }
      return await this.#record.write(session, this.#currentFacts(), present);
    } catch (error) {
      this.#options.log.debug({ err: error }, 'could not check the presence of this machine');
      return false;
    }
  }

  #setTerm({ ttlMs }: Pick<PresenceSession, 'ttlMs'>, sentAt: number): void {
    const term = { sentAt, ttlMs };
    this.#term = term;
    this.listeners.notify(term);
  }

  /**
   * Ends the session and stops lease-bound units: a paused VM's clock stands still, so only etcd
   * knows that the lease has ended. If a listener fails, the next registration calls it again.
   */
  async #loseLease(session: PresenceSession): Promise<void> {
    if (this.#session !== session) return;
    const { clock, log } = this.#options;
    this.#endSession(session, 'its lease is gone');
    await this.listeners.notifyEnd(clock.monotonic(), session.ttlMs).catch((err: unknown) => {
      log.warn({ err }, 'cannot end units with OnPartition=stop now');
    });
  }

  #endSession(session: PresenceSession, reason: string): void {
    if (this.#session !== session) return;
    this.#options.log.warn({ reason }, 'this machine is no longer registered');
    this.#setSession(null);
    this.#ended.abort();
  }

  /** Registers again, but never if another running machine has this machine-id. */
  async #registerAgain(options: RegisterOptions): Promise<void> {
    try {
      // Registering writes the record anyway, so only a later call of `doubt` needs a check.
      this.#mustCheck = false;
      await this.#registerWithRetries(options);
    } catch (error) {
      if (!(error instanceof DuplicateMachineError)) return;
      this.#closing.abort();
      this.#options.log.error({ err: error }, 'this machine is refused');
      options.onRefused?.(error);
    }
  }

  #currentFacts(): PresenceContent {
    if (this.#facts === null) throw new Error('a presence is used before it was registered');
    const awaySince = this.#shutdownAt;
    return { ...this.#facts, awaySince, ...(awaySince === null ? {} : { isShuttingDown: true }) };
  }

  #setSession(session: PresenceSession | null): void {
    if (session !== null) {
      this.#setTerm(session, session.sentAt);
      this.#ended = new AbortController();
    }
    this.#session = session;
    this.#changed.call();
  }
}

/** Retries a call for as long as musterd's stop can wait, as etcd may be electing or restarting. */
async function retryUnanswered<T>(clock: Clock, call: () => Promise<T>): Promise<T> {
  const { signal } = new AbortController();
  const beganAt = clock.monotonic();
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (isErrorResponse(error) || clock.monotonic() - beganAt >= stopTimeoutMs) throw error;
    }
    await clock.sleep(stopRetryMs, signal);
  }
}
