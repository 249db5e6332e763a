import type { ClusterSnapshot, Leadership, Log, Revision } from '@muster/core';
import { updateAbsences } from '../liveness/absence.ts';
import { absenceMarginMs } from '../liveness/failure-detector.ts';
import type { FailureDetectorOptions } from '../liveness/failure-detector.ts';
import type { Absences } from '../placement/plan.ts';
import { chooseKeepers } from './choose-keepers.ts';

export interface KeeperOptions {
  /**
   * Returns the ids of the servers of muster's own etcd, or null until they have been read. Absent:
   * the cluster has another etcd.
   */
  readonly servers?: (() => readonly string[] | null) | undefined;
}

interface Parts
  extends KeeperOptions, Pick<FailureDetectorOptions, 'contact' | 'clock' | 'machineTtlMs'> {
  readonly leadership: Pick<Leadership, 'writeKeepers'>;
  readonly log: Log;
}

export interface KeeperStep {
  /** null: the record stays as it is. */
  readonly write: { readonly machines: readonly string[]; readonly expect: Revision } | null;
  /** When to decide again if no record changes, in boot-clock ms; null: not necessary. */
  readonly wakeAt: number | null;
}

/** A reboot takes less time than this, and so causes no transfers. */
const maxAbsenceMs = 10 * 60_000;
const againMs = 1_000;

/** Keeps the record `keepers` up to date, for one term of a leader. */
export class KeeperUpdates {
  readonly #parts: Parts;
  #absentSince: Absences = new Map();
  /** The last write. It is not repeated at once, because the snapshot may only lack its result. */
  #tried: { readonly expect: Revision; readonly until: number } | null = null;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  decide(snapshot: ClusterSnapshot): KeeperStep {
    const now = this.#parts.clock.monotonic();
    const servers = this.#parts.servers?.();
    if (servers === null) return { write: null, wakeAt: now + againMs };
    const { overdue, wakeAt } = this.#timeAbsences(snapshot, now);
    const machines = chooseKeepers({ snapshot, servers: servers ?? null, overdue });
    const { machines: stored = [], modRevision: expect = 0 } = snapshot.keepers ?? {};
    if (machines.join() === stored.join()) return { write: null, wakeAt };
    const tried = this.#tried;
    if (tried?.expect === expect && now < tried.until) return { write: null, wakeAt: tried.until };
    return { write: { machines, expect }, wakeAt: now + againMs };
  }

  /** Never rejects, so that units are placed even if this write fails. */
  async write({ write }: KeeperStep): Promise<void> {
    if (write === null) return;
    const { leadership, clock, log } = this.#parts;
    const { machines, expect } = write;
    const level = this.#tried?.expect === expect ? 'debug' : 'warn';
    try {
      if ((await leadership.writeKeepers(machines, expect)) === 'committed')
        log.info({ machines }, 'these machines keep the files of all units');
    } catch (err) {
      log[level]({ err }, 'cannot store which machines keep files, will try again');
    }
    this.#tried = { expect, until: clock.monotonic() + againMs };
  }

  #timeAbsences(
    { keepers, machines }: ClusterSnapshot,
    now: number,
  ): { readonly overdue: ReadonlySet<string>; readonly wakeAt: number | null } {
    const { contact, machineTtlMs } = this.#parts;
    const absent = new Set(keepers?.machines.filter((id) => !machines.has(id)));
    const matureMs = machineTtlMs + absenceMarginMs;
    this.#absentSince = updateAbsences(this.#absentSince, {
      absent,
      shutDown: new Set(),
      now,
      contactSince: contact.unbrokenSince(),
      matureMs,
    });
    const overdue = new Set<string>();
    let wakeAt: number | null = null;
    for (const id of absent) {
      const since = this.#absentSince.get(id);
      const at = since === undefined ? now + matureMs : since + maxAbsenceMs;
      if (now >= at) overdue.add(id);
      else wakeAt = Math.min(at, wakeAt ?? at);
    }
    return { overdue, wakeAt };
  }
}
