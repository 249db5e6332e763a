import { backoffMs, ConflictError, linkSignals, untilSnapshot } from '@muster/core';
import type { Clock, ClusterSnapshot, ClusterView, Leadership, Log, Notified } from '@muster/core';
import { isHeld } from '@muster/core/recovery';
import { updateCauseTimes, emptyNotifiedRecord, addDueChanges, applyDeliveryResult } from './plan-changes.ts';
import type { DeliveryResult, CauseObservation, CauseTimes } from './plan-changes.ts';
import type { AlertSender } from './sender.ts';

interface ReporterOptions {
  readonly view: Pick<ClusterView, 'snapshot' | 'atLeast' | 'onChange'>;
  readonly leadership: Pick<Leadership, 'writeNotified'>;
  readonly look: () => Promise<CauseObservation>;
  readonly sender: AlertSender;
  readonly clock: Clock;
  readonly log: Log;
}

const passMs = 5000;
/**
 * Causes are also recomputed this often, because some appear without any write to etcd, such as an
 * expiring certificate or an unresponsive etcd member.
 */
const lookAgainMs = 60_000;
const callPauseMs = { least: 30_000, most: 300_000 };
const beatMs = 60_000;
const beatWhileFailingMs = 300_000;

/** Sends alerts until the signal aborts. While they are off, no timer runs. Never rejects. */
export async function runAlertLoop(options: ReporterOptions, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await untilSnapshot(options.view, ({ notify }) => notify !== null, signal);
    const off = new AbortController();
    const running = new Reporter(options, linkSignals([signal, off.signal]).signal).run();
    await untilSnapshot(options.view, ({ notify }) => notify === null, signal);
    off.abort();
    await running;
  }
}

/** Only passes write to etcd. Sending runs in the background, so a slow receiver delays no pass. */
class Reporter {
  readonly #options: ReporterOptions;
  readonly #signal: AbortSignal;
  #last: { look: CauseObservation; snapshot: ClusterSnapshot; at: number } | null = null;
  #times: CauseTimes = new Map();
  #countedAt = 0;
  #isCalling = false;
  /** The result of the last delivery, until a pass has stored it in etcd. */
  #result: DeliveryResult | null = null;
  #lastCall = { at: -Infinity, failures: 0, settings: 0 };
  #beatAt = -Infinity;
  #beatFailure: string | null = null;

  constructor(options: ReporterOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
  }

  async run(): Promise<void> {
    const { clock, log } = this.#options;
    let hasFailed = false;
    while (!this.#signal.aborted) {
      try {
        await this.#pass();
        hasFailed = false;
      } catch (err) {
        if (this.#signal.aborted) return;
        log[hasFailed ? 'debug' : 'warn']({ err }, 'noting causes failed, will try again');
        hasFailed = true;
      }
      await clock.sleep(passMs, this.#signal);
    }
  }

  /** A failed pass sends no heartbeat, so that the receiver notices that alerts are not working. */
  async #pass(): Promise<void> {
    const { view, clock } = this.#options;
    const { notify } = view.snapshot();
    if (notify === null) return;
    if (notify.hasWebhook || notify.unit !== null) await this.#note(await this.#look());
    const { notified, restore } = view.snapshot();
    if (this.#signal.aborted) return;
    if (notified !== null && notified.unsent.length > 0)
      void this.#call(notified, notify.modRevision);
    // Send no heartbeat during the hold after a restore: lost units are not replaced then, and a
    // trial restore must not make the real cluster look alive.
    if (isHeld(restore)) return;
    const failingMs = notified?.failure ? Math.abs(clock.now() - notified.failure.since) : 0;
    if (notify.hasHeartbeat && failingMs < beatWhileFailingMs) void this.#beat();
  }

  async #look(): Promise<CauseObservation> {
    const { view, clock, look } = this.#options;
    const [last, snapshot, at] = [this.#last, view.snapshot(), clock.monotonic()];
    if (last?.snapshot === snapshot && at < last.at + lookAgainMs) return last.look;
    this.#last = { look: await look(), snapshot, at };
    return this.#last.look;
  }

  async #note(look: CauseObservation): Promise<void> {
    const { view, leadership, clock } = this.#options;
    const { notify, notified, revision } = view.snapshot();
    if (notify === null) return;
    const [stored, result, now] = [notified ?? emptyNotifiedRecord, this.#result, clock.now()];
    // Cap the elapsed time, because nothing was observed while passes were failing.
    const ms = Math.min(clock.monotonic() - this.#countedAt, 3 * passMs);
    this.#countedAt = clock.monotonic();
    this.#times = updateCauseTimes(this.#times, look, stored.open, ms);
    const moment = { look, times: this.#times, afterMs: notify.afterMs, revision, now };
    const next = addDueChanges(result === null ? stored : applyDeliveryResult(stored, result, now), moment);
    if (next !== stored) {
      const written = await leadership.writeNotified(next, notify.modRevision);
      if (written === null) throw new ConflictError('the notifications or the leader have changed');
      await view.atLeast(written, passMs);
    }
    if (result !== null) [this.#result, this.#isCalling] = [null, false];
  }

  /** @param settings - the settings' mod revision. A change resets the retry backoff. */
  async #call(sent: Notified, settings: number): Promise<void> {
    const { sender, clock, log } = this.#options;
    const at = clock.monotonic();
    const failures = this.#lastCall.settings === settings ? this.#lastCall.failures : 0;
    const pauseMs = backoffMs(failures, callPauseMs.least, callPauseMs.most);
    if (this.#isCalling || at < this.#lastCall.at + pauseMs) return;
    this.#isCalling = true;
    const failure = await sender.send(sent, this.#signal);
    if (this.#signal.aborted) return;
    this.#lastCall = { at, settings, failures: failure === null ? 0 : failures + 1 };
    this.#result = { sent, failure };
    if (failure === null) log.info({ changes: sent.unsent.length }, 'sent a notification');
    else log.warn({ problem: failure }, 'could not send a notification, will try again');
  }

  async #beat(): Promise<void> {
    const { sender, clock, log } = this.#options;
    if (clock.monotonic() < this.#beatAt + beatMs) return;
    this.#beatAt = clock.monotonic();
    const failure = await sender.beat(this.#signal);
    if (failure !== null && this.#beatFailure === null && !this.#signal.aborted)
      log.warn({ problem: failure }, 'could not send the heartbeat');
    this.#beatFailure = failure;
  }
}
