import { isActive } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';
import { copyKey } from '../hosts/copy-key.ts';

/** A run of a copy → when this leader first saw it, in boot-clock ms. */
export type Arrivals = ReadonlyMap<string, number>;

/**
 * Times `MinReadySec=` for one decision of the leader. The time of a copy begins when the first
 * decision asks for it, and anew after one that has not. A new leader thus only waits longer.
 */
export class UpTimer {
  /** The input for the timer of the next decision. */
  readonly arrivals = new Map<string, number>();
  /** When the copies that have to wait will have been up for long enough, in boot-clock ms. */
  readonly deadlines: number[] = [];
  readonly #now: number;
  readonly #before: Arrivals | undefined;

  constructor({
    now,
    arrivals,
  }: {
    readonly now: number;
    readonly arrivals?: Arrivals | undefined;
  }) {
    this.#now = now;
    this.#before = arrivals;
  }

  /**
   * Whether a copy has been as it is for so long. A restart begins the time anew, even if no
   * decision has seen the copy down.
   */
  hasLasted(snapshot: ClusterSnapshot, copy: Copy, ms: number): boolean {
    return this.hasRunLasted(runKey(snapshot, copy), ms);
  }

  /** @param key - from `runKey` */
  hasRunLasted(key: string, ms: number): boolean {
    const since = this.since(key);
    if (this.#now >= since + ms) return true;
    this.deadlines.push(since + ms);
    return false;
  }

  /** Since when each decision has asked for this key, in boot-clock ms. */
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

/** Returns the key of the copy's present run in `Arrivals`. */
export function runKey(
  { units, assignments, states }: ClusterSnapshot,
  { unit, machine }: Copy,
): string {
  const state = states.get(unit)?.get(machine ?? '');
  const isLaunched = assignments.get(unit)?.get(machine ?? '')?.desiredState === 'launched';
  const run = isLaunched && isActive(state) ? state?.invocationId : null;
  return `${copyKey(unit, machine)} ${(state ?? units.get(unit))?.hash} ${run}`;
}
