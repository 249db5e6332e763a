import type { ChangedRecords } from '@muster/core/interfaces/cluster-view';
import type { StoreConnectivity } from '@muster/core/interfaces/leadership';
import { updateFailedMachineTimes } from './absence.ts';
import type { FailedMachineTimes } from '../placement/plan.ts';
import { decideBrake, delayBrakeRelease, needsLeaseCheck, readBrakeInput } from './brake.ts';
import type { BrakeDecision, BrakeInput, BrakeReleaseDelay } from './brake.ts';
import type { Model } from '../model/model.ts';
import { OverdueLeaseFinder } from './lease-check.ts';
import type { LeaseCheckOptions } from './lease-check.ts';

export interface FailureDetectorOptions extends LeaseCheckOptions {
  readonly contact: StoreConnectivity;
  /**
   * The TTL of machine leases. An absence counts only after etcd has been reachable for longer than
   * this, because after an outage of etcd healthy machines may be absent too.
   */
  readonly machineTtlMs: number;
}

/** A margin on top of the lease TTL, for a renewal in flight and for etcd's clock. */
export const absenceMarginMs = 2_000;
/** How often overdue leases are checked until they are renewed or have ended. */
const recheckMs = 500;
/** If this many machines return after an outage, they slow each other down. */
const manyAbsent = 10;

/** Which machines have failed, as far as this leader can tell now. */
export interface LivenessReport {
  readonly model: Model;
  /** The time of the report, in boot-clock ms. */
  readonly now: number;
  /** Machines that count as failed: their units may be moved. */
  readonly absentSince: FailedMachineTimes;
  /** The brake's decision. Null if etcd has not been reachable for long enough to decide. */
  readonly brake: { readonly decision: BrakeDecision; readonly input: BrakeInput } | null;
  /** When to check again even if no record changes, in boot-clock ms. Null if there is no need. */
  readonly wakeAt: number | null;
}

interface Observation extends Omit<LivenessReport, 'brake'> {
  readonly input: BrakeInput;
  readonly isMature: boolean;
}

/**
 * Decides which absent machines have failed, and whether the brake engages. It lives for one term.
 */
export class FailureDetector {
  readonly #options: FailureDetectorOptions;
  readonly #leaseCheck: OverdueLeaseFinder;
  #absentSince: FailedMachineTimes = new Map();
  /** Failed machines for which the brake has already allowed the failover. */
  #cleared: ReadonlySet<string> = new Set();
  /** Set only while the brake is on and its release is being delayed. */
  #releaseDelay: BrakeReleaseDelay | null = null;
  /** The machines that were absent at some time since the last outage, until their absence counts. */
  readonly #awaited = new Map<string, 'absent' | 'back'>();
  #lastReturnAt = -Infinity;

  constructor(options: FailureDetectorOptions) {
    this.#options = options;
    this.#leaseCheck = new OverdueLeaseFinder(options);
  }

  /**
   * Checks all machines once. If some have vanished, it may read the others' leases from etcd.
   * @param read - reads the current model
   * @param decide - is called right after `read`, before the model can change
   */
  async check<T>(read: () => Model, decide: (report: LivenessReport) => T): Promise<T> {
    const first = this.#observe(read());
    if (!needsLeaseCheck(first.input, this.#cleared)) return decide(this.#decide(first, new Set()));
    const suspects = await this.#leaseCheck.suspects(first.input);
    const second = this.#observe(read());
    // If more machines have vanished meanwhile, the leases that were read are inconclusive.
    const isNew = !second.input.lost.isSubsetOf(first.input.lost);
    return decide(this.#decide(second, isNew ? null : suspects));
  }

  /** Restarts the absence of changed machines, which may have been back since the last check. */
  noteChanges(changed: ChangedRecords): ChangedRecords {
    this.#absentSince = changed.isAll ? new Map() : without(this.#absentSince, changed.machines);
    return changed;
  }

  #observe(model: Model): Observation {
    const { clock, contact, machineTtlMs } = this.#options;
    const { absent } = model;
    const now = clock.monotonic();
    this.#noteReturns(absent, now);
    const unbrokenSince = contact.unbrokenSince();
    const contactSince =
      unbrokenSince === null ? null : Math.max(unbrokenSince, this.#lastReturnAt);
    const matureMs = machineTtlMs + absenceMarginMs;
    const { losses } = model.snapshot;
    const shutDown = new Set([...absent].filter((id) => losses.get(id)?.hasShutDown === true));
    const absences = { absent, shutDown, now, contactSince, matureMs };
    const absentSince = updateFailedMachineTimes(this.#absentSince, absences);
    this.#absentSince = absentSince;
    const isMature = absentSince.size === absent.size;
    if (isMature) this.#awaited.clear();
    else for (const id of absent) this.#awaited.set(id, this.#awaited.get(id) ?? 'absent');
    // No record changes when an absence becomes long enough, so a timer has to start the check.
    const wakeAt = isMature ? null : (contactSince ?? now) + matureMs;
    const input = readBrakeInput(model, absentSince);
    return { model, now, absentSince, isMature, wakeAt, input };
  }

  /** Restarts the wait after an outage when one of many machines returns, but once for each. */
  #noteReturns(absent: ReadonlySet<string>, now: number): void {
    for (const [id, state] of this.#awaited) {
      if (state === 'back' || absent.has(id)) continue;
      this.#awaited.set(id, 'back');
      if (this.#awaited.size >= manyAbsent) this.#lastReturnAt = now;
    }
  }

  #decide(
    { input, isMature, ...rest }: Observation,
    suspects: ReadonlySet<string> | null,
  ): LivenessReport {
    if (!isMature) return { ...rest, brake: null };
    const decision = this.#applyReleaseDelay(rest, input, decideBrake(input, suspects));
    this.#cleared = decision === 'off' ? input.lost : new Set();
    return {
      ...rest,
      absentSince: decision === 'off' ? rest.absentSince : without(rest.absentSince, input.lost),
      brake: { decision, input },
      wakeAt: decision === 'waits' ? rest.now + recheckMs : null,
    };
  }

  #applyReleaseDelay(
    { model, now }: Pick<Observation, 'model' | 'now'>,
    { lost }: BrakeInput,
    decision: BrakeDecision,
  ): BrakeDecision {
    const isOn = model.snapshot.brake?.isOn === true;
    const graceMs = this.#options.machineTtlMs + absenceMarginMs;
    const releaseDelay =
      decision === 'off' && isOn
        ? delayBrakeRelease(this.#releaseDelay, { lost, now, graceMs })
        : null;
    this.#releaseDelay = releaseDelay;
    return releaseDelay?.isOver === false ? 'waits' : decision;
  }
}

function without(absentSince: FailedMachineTimes, held: ReadonlySet<string>): FailedMachineTimes {
  return new Map([...absentSince].filter(([machine]) => !held.has(machine)));
}
