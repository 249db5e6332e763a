import type { Absences } from '../placement/plan.ts';

export interface AbsenceInput {
  /** Machines that have assignments but no presence now. */
  readonly absent: ReadonlySet<string>;
  /**
   * Absent machines that reported their shutdown. They count as failed at once, whatever the
   * contact with etcd.
   */
  readonly shutDown: ReadonlySet<string>;
  /** Boot-clock ms. */
  readonly now: number;
  /** Since when etcd has had no outage, in boot-clock ms; null: it does not answer now. */
  readonly contactSince: number | null;
  /**
   * How long etcd has to have answered before an absence counts. During an outage, other machines
   * may not have been able to renew their leases either.
   */
  readonly matureMs: number;
}

/**
 * Updates which absent machines count as failed, and since when. After an outage of etcd, absences
 * are timed from the start again.
 */
export function updateAbsences(before: Absences, input: AbsenceInput): Absences {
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
