import { untilSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { Leadership } from '@muster/core/interfaces/leadership';
import type { AlertState } from '@muster/core/model/notify';
import { isRestorePending } from '@muster/core/recovery/restore';
import { backoffMs } from '@muster/core/runtime/backoff';
import { ConflictError } from '@muster/core/runtime/errors';
import { warnOnce } from '@muster/core/runtime/log';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { linkSignals } from '@muster/core/runtime/signals';
import { queueDeployMessages } from './deploy-messages.ts';
import {
  queueDueAlerts,
  applyDeliveryResult,
  emptyAlertState,
  advanceProblemTimes,
} from './plan-changes.ts';
import type { ProblemSnapshot, ProblemDurations, DeliveryResult } from './plan-changes.ts';
import type { AlertSender } from './sender.ts';

interface ReporterOptions extends ClockAndLog {
  readonly view: Pick<ClusterView, 'snapshot' | 'atLeast' | 'onChange'>;
  readonly leadership: Pick<Leadership, 'writeNotified'>;
  readonly observe: () => Promise<ProblemSnapshot>;
  readonly sender: AlertSender;
}

const passMs = 5000;
/**
 * Problems are also recomputed this often, because some appear without any write to etcd, such as
 * an expiring certificate or an unresponsive etcd member.
 */
const observeAgainMs = 60_000;
const retryBackoffMs = { least: 30_000, most: 300_000 };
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

/**
 * Records alerts in etcd in periodic passes. It sends them in the background, so a slow receiver
 * delays no pass.
 */
class Reporter {
  readonly #options: ReporterOptions;
  readonly #signal: AbortSignal;
  #last: { observation: ProblemSnapshot; snapshot: ClusterSnapshot; at: number } | null = null;
  #times: ProblemDurations = new Map();
  #countedAt = 0;
  #isSending = false;
  /** The result of the last delivery, until a pass has stored it in etcd. */
  #result: DeliveryResult | null = null;
  #lastSend = { at: -Infinity, failures: 0, settings: 0, notBefore: 0 };
  #beatAt = -Infinity;
  #beatFailure: string | null = null;

  constructor(options: ReporterOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
  }

  async run(): Promise<void> {
    const { clock, log } = this.#options;
    const warn = warnOnce(log, 'noting causes failed, will try again');
    let failures = 0;
    await runPeriodically({ clock, everyMs: passMs, signal: this.#signal }, async () => {
      try {
        await this.#pass();
        failures = 0;
      } catch (err) {
        if (this.#signal.aborted) return;
        failures += 1;
        warn(err, failures);
      }
    });
  }

  /** A failed pass sends no heartbeat, so that the receiver notices that alerts are not working. */
  async #pass(): Promise<void> {
    const { view, clock } = this.#options;
    const { notify } = view.snapshot();
    if (notify === null) return;
    if (notify.hasWebhook || notify.unit !== null) await this.#recordChanges(await this.#observe());
    const { notified, restore } = view.snapshot();
    if (this.#signal.aborted) return;
    if (notified !== null && notified.unsent.length > 0)
      void this.#send(notified, notify.modRevision);
    // Send no heartbeat during the hold after a restore: lost units are not replaced then, and a
    // trial restore must not make the real cluster look alive.
    if (isRestorePending(restore)) return;
    const failingMs = notified?.failure ? Math.abs(clock.now() - notified.failure.since) : 0;
    if (notify.hasHeartbeat && failingMs < beatWhileFailingMs) void this.#beat();
  }

  async #observe(): Promise<ProblemSnapshot> {
    const { view, clock, observe } = this.#options;
    const [last, snapshot, at] = [this.#last, view.snapshot(), clock.monotonic()];
    if (last?.snapshot === snapshot && at < last.at + observeAgainMs) return last.observation;
    this.#last = { observation: await observe(), snapshot, at };
    return this.#last.observation;
  }

  async #recordChanges(observation: ProblemSnapshot): Promise<void> {
    const { view, leadership, clock } = this.#options;
    const snapshot = view.snapshot();
    const { notify, notified, revision } = snapshot;
    if (notify === null) return;
    const [stored, result, now] = [notified ?? emptyAlertState, this.#result, clock.now()];
    // Cap the elapsed time, because nothing was observed while passes were failing.
    const ms = Math.min(clock.monotonic() - this.#countedAt, 3 * passMs);
    this.#countedAt = clock.monotonic();
    this.#times = advanceProblemTimes(this.#times, observation, stored.open, ms);
    const moment = { observation, times: this.#times, afterMs: notify.afterMs, revision, now };
    const delivered = result === null ? stored : applyDeliveryResult(stored, result, now);
    const next = queueDeployMessages(queueDueAlerts(delivered, moment), snapshot, now);
    if (next !== stored) {
      const written = await leadership.writeNotified(next, notify.modRevision);
      if (written === null) throw new ConflictError('the notifications or the leader have changed');
      await view.atLeast(written, passMs);
    }
    if (result !== null) [this.#result, this.#isSending] = [null, false];
  }

  /** @param settings - the settings' mod revision. A change resets the retry backoff. */
  async #send(queued: AlertState, settings: number): Promise<void> {
    const { sender, clock, log } = this.#options;
    const at = clock.monotonic();
    const isSameReceiver = this.#lastSend.settings === settings;
    const { failures, notBefore } = isSameReceiver ? this.#lastSend : { failures: 0, notBefore: 0 };
    const pauseMs = backoffMs(failures, retryBackoffMs.least, retryBackoffMs.most);
    if (this.#isSending || at < Math.max(this.#lastSend.at + pauseMs, notBefore)) return;
    this.#isSending = true;
    const result = await sender.send(queued, this.#signal);
    if (this.#signal.aborted) return;
    const { sent, failure, retryAfterMs = 0 } = result;
    this.#lastSend = {
      at,
      settings,
      failures: failure === null ? 0 : failures + 1,
      notBefore: clock.monotonic() + retryAfterMs,
    };
    this.#result = result;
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
