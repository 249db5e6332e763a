import type { Clock } from '@muster/core/runtime/clock';
import { pluralize } from '@muster/core/text/quantities';
import { lostAddressMessage } from '@muster/host/config/own-address';
import type { SdNotifier } from './sd-notify.ts';

/** The data for the line that `systemctl status musterd` shows. */
export interface StatusLineData {
  readonly machine: string;
  /** The addresses on which the API listens. */
  readonly bound: readonly string[];
  readonly isLeading: boolean;
  readonly isRegistered: boolean;
  /**
   * `untrusted` means that etcd contains another cluster or an older state than this machine has
   * seen.
   */
  readonly store: 'answers' | 'silent' | 'untrusted';
  /** The number of units that are assigned to this machine; null if it is unknown. */
  readonly units: number | null;
  /**
   * The number of units started from cached assignments because etcd has not responded since the
   * boot. Null if there was no such offline start.
   */
  readonly unitsWithoutStore: number | null;
  /** The reason why the cluster refuses this machine; null if it accepts it. */
  readonly refusal?: string | null;
  /** The reason why the servers' firewall may keep this machine from etcd. */
  readonly lockout?: string | null;
  /** The address with which this machine has joined, if it no longer has that address. */
  readonly lostAddress?: string | undefined;
  /** True while units are leaving the machine, because `agent.enabled` is false. */
  readonly isRetiring?: boolean;
}

/** Formats the status as one line, the most important part first. */
export function formatStatusLine(facts: StatusLineData): string {
  const { machine, bound, isLeading, isRegistered, store, units, unitsWithoutStore } = facts;
  const { refusal = null, lockout = null, lostAddress, isRetiring = false } = facts;
  const parts: string[] = [];
  if (refusal !== null) parts.push(`refused: ${refusal}`);
  if (lostAddress !== undefined) parts.push(lostAddressMessage(lostAddress));
  if (unitsWithoutStore !== null) {
    const which = `${pluralize(unitsWithoutStore, 'unit')} started as assigned before this boot`;
    parts.push(`etcd does not answer, ${which}`);
  } else if (store === 'untrusted')
    parts.push('etcd is not trusted, nothing is touched: see "musterctl accept"');
  else if (store === 'silent') parts.push('etcd does not answer, units are left as they are');
  else if (!isRegistered) parts.push('not registered');
  if (store === 'silent' && lockout !== null) parts.push(lockout);
  if (store === 'answers' && isLeading) parts.push('leads the cluster');
  if (units !== null)
    parts.push(`${pluralize(units, 'unit')}${isRetiring ? ' still to leave' : ''}`);
  parts.push(`API on ${bound.join(', ')}`);
  return `Machine ${machine.slice(0, 8)}: ${parts.join('; ')}`;
}

interface StatusLineOptions {
  readonly notifier: SdNotifier;
  readonly clock: Clock;
  readonly facts: () => StatusLineData;
}

/** The minimum time between two messages, because each one starts a process. */
const minIntervalMs = 5_000;
/** A changed number of units is reported only after it has been stable for this long. */
const steadyMs = 1_000;

/** Keeps the status line up to date. There is no polling: other parts call `changed`. */
export class StatusLine {
  readonly #options: StatusLineOptions;
  readonly #closed = new AbortController();
  #reported = '';
  #reportedUnits: number | null = null;
  #isDirty = false;
  #isReporting = false;

  constructor(options: StatusLineOptions) {
    this.#options = options;
  }

  /** Returns the current line and marks it as sent, so the caller has to send it to systemd. */
  text(): string {
    const facts = this.#options.facts();
    this.#reported = formatStatusLine(facts);
    this.#reportedUnits = facts.units;
    return this.#reported;
  }

  /** Has to be called when the line may have changed. */
  changed(): void {
    this.#isDirty = true;
    if (!this.#isReporting && !this.#closed.signal.aborted) void this.#report();
  }

  close(): void {
    this.#closed.abort();
  }

  /** Waits while only the unit count keeps changing, as running systemd-notify delays starts. */
  async #untilSteady(): Promise<void> {
    const { facts, clock } = this.#options;
    for (let units = this.#reportedUnits; units !== null && !this.#closed.signal.aborted;) {
      const now = facts();
      const hasOtherNews =
        formatStatusLine({ ...now, units: this.#reportedUnits }) !== this.#reported;
      if (hasOtherNews || now.units === units) return;
      units = now.units;
      await clock.sleep(steadyMs, this.#closed.signal);
    }
  }

  async #report(): Promise<void> {
    const { notifier, clock } = this.#options;
    const { signal } = this.#closed;
    this.#isReporting = true;
    while (this.#isDirty && !signal.aborted) {
      await this.#untilSteady();
      if (signal.aborted) break;
      this.#isDirty = false;
      const before = this.#reported;
      const text = this.text();
      if (text === before) continue;
      await notifier.status(text);
      await clock.sleep(minIntervalMs, signal);
    }
    this.#isReporting = false;
  }
}
