import type { SystemdTimerStatus, SystemdTimers } from '@muster/core/interfaces/systemd';
import type { MissedRuns } from '@muster/core/model/timer';
import type { Clock } from '@muster/core/runtime/clock';
import type { FakeUnit } from './fake-unit.ts';

interface Host {
  readonly clock: Clock;
  readonly textOf: (name: string) => string | null;
  readonly peek: (name: string) => Readonly<FakeUnit> | undefined;
  readonly startJob: (name: string) => void;
}

/** The only calendars that the fake knows: every N minutes or seconds, with N a divisor of 60. */
const calendar = /^OnCalendar=\*:(\*:)?0\/(\d+)$/m;

/** These timers keep their stamps. They trigger only after `enable`, and for a known calendar. */
export class FakeTimers implements SystemdTimers {
  /** The timers that have the drop-in with `Persistent=yes`. */
  readonly persistent = new Set<string>();
  readonly missed = new Map<string, MissedRuns>();
  readonly #host: Host;
  readonly #stamps = new Map<string, number>();
  readonly #active = new Map<string, { last?: number; next?: number }>();
  #isEnabled = false;

  constructor(host: Host) {
    this.#host = host;
  }

  enable(): void {
    this.#isEnabled = true;
  }

  async read(name: string): Promise<SystemdTimerStatus> {
    const stamp = !this.#isEnabled || this.#isPersistent(name) ? this.stamp(name) : undefined;
    return { job: jobOf(name), stamp, missed: this.missed.get(name), ...this.#active.get(name) };
  }

  wasJobRequested(): boolean {
    return false;
  }

  stamp(name: string): number | undefined {
    return this.#stamps.get(name);
  }

  async raiseStamp(name: string, at: number): Promise<void> {
    this.#stamps.set(name, Math.max(at, this.stamp(name) ?? 0));
  }

  async dueTimes(name: string, after: number): Promise<number[]> {
    const first = this.#nextTime(name, after);
    return first === null ? [] : [first, this.#nextTime(name, first) ?? first];
  }

  async saveMissed(name: string, missed: MissedRuns): Promise<void> {
    this.missed.set(name, missed);
  }

  stateChanged(name: string, activeState: string): void {
    if (activeState !== 'active') this.#active.delete(name);
    else if (this.#isEnabled && name.endsWith('.timer')) void this.#run(name);
  }

  async #run(name: string): Promise<void> {
    const { clock, startJob } = this.#host;
    const own: { last?: number; next?: number } = {};
    this.#active.set(name, own);
    let base = Math.floor(clock.now());
    if (this.#isPersistent(name)) base = Math.min(base, this.#stamps.getOrInsert(name, base));
    for (let next = this.#nextTime(name, base); next !== null; next = this.#nextTime(name, base)) {
      own.next = next;
      await clock.sleep(Math.max(1, next - clock.now()), new AbortController().signal);
      if (this.#active.get(name) !== own) return;
      base = Math.max(next, Math.floor(clock.now()));
      own.last = base;
      if (this.#isPersistent(name)) this.#stamps.set(name, base);
      startJob(jobOf(name));
    }
  }

  #nextTime(name: string, after: number): number | null {
    const match = calendar.exec(this.#textOf(name));
    if (match === null) return null;
    const periodMs = Number(match[2]) * (match[1] === undefined ? 60_000 : 1_000);
    return (Math.floor(after / periodMs) + 1) * periodMs;
  }

  #isPersistent(name: string): boolean {
    return this.persistent.has(name) || this.#textOf(name).includes('\nPersistent=yes');
  }

  #textOf(name: string): string {
    return this.#host.peek(name)?.text ?? this.#host.textOf(name) ?? '';
  }
}

function jobOf(timer: string): string {
  return timer.replace(/timer$/, 'service');
}
