import { isActive } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';
import { copyKey } from '../hosts/copy-key.ts';

/** For each `invocationKey`, when this leader first saw that copy up, in boot-clock ms. */
export type UpSinceTimes = ReadonlyMap<string, number>;

/**
 * Measures how long copies have been up, for `MinReadySec=`. Each decision has its own timer. A
 * copy's time starts when a decision first asks for it, and is reset if one decision does not ask.
 * A new leader therefore only waits longer.
 */
export class CopyUptimeTimer {
  /** The start times that this decision asked for, as input for the next decision's timer. */
  readonly arrivals = new Map<string, number>();
  /** When the copies that have to wait will have been up for long enough, in boot-clock ms. */
  readonly deadlines: number[] = [];
  readonly #now: number;
  readonly #before: UpSinceTimes | undefined;

  constructor(options: { readonly now: number; readonly arrivals?: UpSinceTimes | undefined }) {
    this.#now = options.now;
    this.#before = options.arrivals;
  }

  /**
   * Whether the copy's current invocation has lasted `ms`. A restart resets the time, even if no
   * decision has seen the copy down.
   */
  hasLasted(snapshot: ClusterSnapshot, copy: Copy, ms: number): boolean {
    return this.hasRunLasted(invocationKey(snapshot, copy), ms);
  }

  /** Like `hasLasted`, but for a key such as `invocationKey` returns. */
  hasRunLasted(key: string, ms: number): boolean {
    const since = this.since(key);
    if (this.#now >= since + ms) return true;
    this.deadlines.push(since + ms);
    return false;
  }

  /** Returns since when every decision has asked for this key, in boot-clock ms. */
  since(key: string): number {
    const since = this.#before?.get(key) ?? this.#now;
    this.arrivals.set(key, since);
    return since;
  }
}

interface Copy {
  readonly unit: string;
  readonly machine: string | null;
}

/** Returns the key in `UpSinceTimes` for the copy's current file and invocation. */
export function invocationKey(
  { units, assignments, states }: ClusterSnapshot,
  { unit, machine }: Copy,
): string {
  const state = states.get(unit)?.get(machine ?? '');
  const isLaunched = assignments.get(unit)?.get(machine ?? '')?.desiredState === 'launched';
  const run = isLaunched && isActive(state) ? state?.invocationId : null;
  return `${copyKey(unit, machine)} ${(state ?? units.get(unit))?.hash} ${run}`;
}
