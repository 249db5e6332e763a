import { isWatched } from '@muster/core/model/assignment';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isActive } from '@muster/core/status/activity';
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
  /** Times in boot-clock ms at which to decide again, even if no record changes. */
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
    return this.isDue(this.since(key) + ms);
  }

  /** Whether this time in boot-clock ms has come. If not, it is added to `deadlines`. */
  isDue(at: number): boolean {
    if (this.#now < at) this.deadlines.push(at);
    return this.#now >= at;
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
  const copy = assignments.get(unit)?.get(machine ?? '');
  const run = copy !== undefined && isWatched(copy) && isActive(state) ? state?.invocationId : null;
  return `${copyKey(unit, machine)} ${(state ?? units.get(unit))?.hash} ${run}`;
}

/** Returns the earliest of the times that are set, or null if there is none. */
export function earliestDeadline(times: readonly (number | null)[]): number | null {
  const set = times.filter((time) => time !== null);
  return set.length === 0 ? null : set.reduce((a, b) => Math.min(a, b));
}
