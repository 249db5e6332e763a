import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import type { CommitResult, Leadership, PlacementChange } from '@muster/core/interfaces/leadership';
import type { Clock } from '@muster/core/runtime/clock';
import type { LivenessReport } from '../liveness/failure-detector.ts';
import { maxPlanChanges } from '../placement/plan.ts';
import type { Plan } from '../placement/plan.ts';

interface LaunchContext {
  readonly view: Pick<ClusterView, 'snapshot' | 'hasMachineChanged'>;
  readonly leadership: Pick<Leadership, 'commit' | 'fence' | 'useLease'>;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** New units are gathered only if they can reach this many machines. */
const manyMachines = 50;
const gatherMsPerMachine = 2;
const maxGatherMs = 5_000;
/** This many new units fit into two transactions. */
const changesPerCommit = 120;
/** If etcd takes longer for one commit, it is busy with the reports about the earlier ones. */
const promptMs = 300;
/** A failover may have to wait for the end of one pause. */
const maxPauseMs = 1_000;
/** After this long, the rest of a plan is dropped, so that addresses and stops get a pass. */
const maxCommitMs = 5_000;
/** Until a failover is over, a launch gets only this many changes for each pause. */
const trickle = { changes: 100, forMs: 20_000 };

/**
 * Gives the leader the extended lease after a lost term, and from 1,000 units on, when plans and
 * etcd can take too long for the usual one.
 */
export async function adjustLeaderLease({
  view,
  leadership,
}: Pick<LaunchContext, 'view' | 'leadership'>): Promise<void> {
  const snapshot = snapshotOrNull(view);
  if (snapshot === null) return;
  if (snapshot.units.size >= 1_000 || snapshot.lostTerms.size > 0)
    return leadership.useLease('extended');
  // A view from before the election may lack the lost term that has led to it.
  if (snapshot.revision >= leadership.fence) await leadership.useLease('usual');
}

/** Returns `PlanOptions.maxChanges`. It is low while machines may be returning or failing over. */
export function maxChangesFor({ now, wakeAt, absentSince }: LivenessReport): number {
  const isRecent = absentSince.values().some((since) => now - since < trickle.forMs);
  return wakeAt !== null || isRecent ? trickle.changes : maxPlanChanges;
}

/** Paces a large launch for one term, so that it neither overloads etcd nor delays a failover. */
export class LaunchPacer {
  readonly #context: LaunchContext;
  /** The number of units in the last plan. Infinity makes no unit count as new. */
  #units = Infinity;
  #present: readonly string[] = [];
  #commitMs = Infinity;
  #isTrickling = false;
  /** When the units of an absent machine may have to move, in boot-clock ms. */
  #failoverAt = Infinity;

  constructor(context: LaunchContext) {
    this.#context = context;
  }

  planned(report: LivenessReport, { changes, wakeAt }: Pick<Plan, 'changes' | 'wakeAt'>): void {
    const { snapshot, absent, affinity } = report.model;
    const max = maxChangesFor(report);
    // A full plan has left units over, so there is no need to gather more.
    const isFull = changes.filter(({ whileAbsent }) => whileAbsent === undefined).length >= max;
    this.#units = isFull ? Infinity : snapshot.units.size;
    this.#isTrickling = isFull && max === trickle.changes;
    this.#present = [...snapshot.machines.keys()];
    // In a later plan, other units could take the room that followers need beside their peers.
    this.#commitMs = changes.some(({ unit }) => affinity.of(unit).length > 0)
      ? Infinity
      : maxCommitMs;
    const at = Math.min(wakeAt ?? Infinity, report.wakeAt ?? Infinity);
    this.#failoverAt = absent.size === 0 ? Infinity : at;
  }

  /**
   * Waits while a launch is still arriving. It comes in many requests, and placing each at once
   * would cost hundreds of agents a pass and a write for every single unit.
   */
  async gather(): Promise<void> {
    const { view, clock, signal } = this.#context;
    const end = clock.monotonic() + maxGatherMs;
    if (this.#isTrickling && !this.#isFailoverDue()) await clock.sleep(maxPauseMs, signal);
    for (let seen = this.#units; !signal.aborted;) {
      await adjustLeaderLease(this.#context);
      const { units, machines } = view.snapshot();
      const isArriving = Math.min(units.size - seen, machines.size) >= manyMachines;
      const isEnough = units.size - this.#units >= maxPlanChanges || clock.monotonic() >= end;
      if (!isArriving || isEnough || this.#isFailoverDue()) return;
      seen = units.size;
      await clock.sleep(Math.min(maxPauseMs, gatherMsPerMachine * machines.size), signal);
    }
  }

  /**
   * Commits changes in parts. Behind those of a failover, it pauses for as long as etcd was late.
   * @returns the results of the first changes; the others are left to the next plan
   */
  async commit(changes: readonly PlacementChange[]): Promise<CommitResult[]> {
    const { view, leadership, clock, signal } = this.#context;
    const end = clock.monotonic() + this.#commitMs;
    const lastUrgent = changes.findLastIndex(({ whileAbsent }) => whileAbsent !== undefined);
    const results: CommitResult[] = [];
    while (!signal.aborted) {
      const sentAt = clock.monotonic();
      const part = changes.slice(results.length, results.length + changesPerCommit);
      // A machine may have been back since the plan. If it is absent again, etcd would not notice.
      const absent = part.flatMap(({ whileAbsent = [] }) => whileAbsent);
      if (absent.some((id) => view.hasMachineChanged(id))) break;
      results.push(...(await leadership.commit(part)));
      if (results.length >= changes.length) break;
      if (results.length <= lastUrgent) continue;
      const lateMs = clock.monotonic() - sentAt - promptMs;
      if (lateMs > 0) await clock.sleep(Math.min(maxPauseMs, lateMs), signal);
      if (clock.monotonic() >= end || this.#isFailoverDue()) break;
    }
    return results;
  }

  #isFailoverDue(): boolean {
    const { view, clock } = this.#context;
    const { machines } = view.snapshot();
    return this.#present.some((id) => !machines.has(id)) || clock.monotonic() >= this.#failoverAt;
  }
}
