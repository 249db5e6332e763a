import { backoffMs, ConflictError, linkSignals, untilSnapshot } from '@muster/core';
import type { Clock, ClusterSnapshot, ClusterView, Leadership, Log, Notified } from '@muster/core';
import { isHeld } from '@muster/core/recovery';
import { countTimes, nothingNotified, withChanges, withResult } from './plan-changes.ts';
import type { CallResult, Look, Times } from './plan-changes.ts';
import type { Sender } from './sender.ts';

interface ReporterOptions {
  readonly view: Pick<ClusterView, 'snapshot' | 'atLeast' | 'onChange'>;
  readonly leadership: Pick<Leadership, 'writeNotified'>;
  readonly look: () => Promise<Look>;
  readonly sender: Sender;
  readonly clock: Clock;
  readonly log: Log;
}

const passMs = 5000;
/** Some causes begin without a write, such as an expiring certificate or a silent member of etcd. */
const lookAgainMs = 60_000;
const callPauseMs = { least: 30_000, most: 300_000 };
const beatMs = 60_000;
const beatWhileFailingMs = 300_000;

/** Sends notifications for one leadership. While they are off, it has no timer. Never rejects. */
export async function reportCauses(options: ReporterOptions, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await untilSnapshot(options.view, ({ notify }) => notify !== null, signal);
    const off = new AbortController();
    const running = new Reporter(options, linkSignals([signal, off.signal]).signal).run();
    await untilSnapshot(options.view, ({ notify }) => notify === null, signal);
    off.abort();
    await running;
  }
}

/** Only a pass writes. Calls run beside the passes, so that a slow receiver delays no look. */
class Reporter {
  readonly #options: ReporterOptions;
  readonly #signal: AbortSignal;
  #last: { look: Look; snapshot: ClusterSnapshot; at: number } | null = null;
  #times: Times = new Map();
  #countedAt = 0;
  #isCalling = false;
  /** The result stays here until it is stored. */
  #result: CallResult | null = null;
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

  /** A pass that fails sends no heartbeat, because no cause would be reported either. */
  async #pass(): Promise<void> {
    const { view, clock } = this.#options;
    const { notify } = view.snapshot();
    if (notify === null) return;
    if (notify.hasWebhook || notify.unit !== null) await this.#note(await this.#look());
    const { notified, restore } = view.snapshot();
    if (this.#signal.aborted) return;
    if (notified !== null && notified.unsent.length > 0)
      void this.#call(notified, notify.modRevision);
    // A held cluster replaces no lost unit, and a trial restore must not speak for the real cluster.
    if (isHeld(restore)) return;
    const failingMs = notified?.failure ? Math.abs(clock.now() - notified.failure.since) : 0;
    if (notify.hasHeartbeat && failingMs < beatWhileFailingMs) void this.#beat();
  }

  async #look(): Promise<Look> {
    const { view, clock, look } = this.#options;
    const [last, snapshot, at] = [this.#last, view.snapshot(), clock.monotonic()];
    if (last?.snapshot === snapshot && at < last.at + lookAgainMs) return last.look;
    this.#last = { look: await look(), snapshot, at };
    return this.#last.look;
  }

  async #note(look: Look): Promise<void> {
    const { view, leadership, clock } = this.#options;
    const { notify, notified, revision } = view.snapshot();
    if (notify === null) return;
    const [stored, result, now] = [notified ?? nothingNotified, this.#result, clock.now()];
    // Nothing is known about the time in which passes have failed, so it does not count.
    const ms = Math.min(clock.monotonic() - this.#countedAt, 3 * passMs);
    this.#countedAt = clock.monotonic();
    this.#times = countTimes(this.#times, look, stored.open, ms);
    const moment = { look, times: this.#times, afterMs: notify.afterMs, revision, now };
    const next = withChanges(result === null ? stored : withResult(stored, result, now), moment);
    if (next !== stored) {
      const written = await leadership.writeNotified(next, notify.modRevision);
      if (written === null) throw new ConflictError('the notifications or the leader have changed');
      await view.atLeast(written, passMs);
    }
    if (result !== null) [this.#result, this.#isCalling] = [null, false];
  }

  /** @param settings - their mod revision. New settings may have mended the receiver. */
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
