import type { FailedMachineTimes } from '../placement/plan.ts';

export interface FailedTimesInput {
  /** Machines that have assignments but no presence now. */
  readonly absent: ReadonlySet<string>;
  /** Absent machines that reported their shutdown. They count as failed even in an etcd outage. */
  readonly shutDown: ReadonlySet<string>;
  /** The current time, in boot-clock ms. */
  readonly now: number;
  /** Since when etcd has had no outage, in boot-clock ms. Null during an outage. */
  readonly contactSince: number | null;
  /**
   * How long etcd has to have answered before an absence counts. During an outage, other machines
   * may not have been able to renew their leases either.
   */
  readonly matureMs: number;
}

/**
 * Updates which absent machines count as failed, and since when. An etcd outage resets the times.
 */
export function updateFailedMachineTimes(
  before: FailedMachineTimes,
  input: FailedTimesInput,
): FailedMachineTimes {
  const { absent, shutDown, now, contactSince, matureMs } = input;
  const earliest = contactSince === null ? Infinity : contactSince + matureMs;
  const found: [string, number][] = [];
  for (const machine of absent) {
    const since = before.get(machine) ?? now;
    if (shutDown.has(machine)) found.push([machine, since]);
    else if (now >= earliest) found.push([machine, Math.max(since, earliest)]);
  }
  return new Map(found);
}
