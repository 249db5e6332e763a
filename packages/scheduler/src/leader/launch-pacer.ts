import type { Clock, ClusterView, CommitResult, Leadership, PlacementChange } from '@muster/core';
import type { Model } from '../model/model.ts';
import { maxPlanChanges } from '../placement/plan.ts';
import type { Plan } from '../placement/plan.ts';

interface LaunchContext {
  readonly view: Pick<ClusterView, 'snapshot'>;
  readonly leadership: Pick<Leadership, 'commit'>;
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

/** Paces a large launch for one term, so that it neither overloads etcd nor delays a failover. */
export class LaunchPacer {
  readonly #context: LaunchContext;
  /** The counts of the last plan. Infinity makes no unit count as new. */
  #planned = { units: Infinity, machines: 0 };
  /** When the units of an absent machine may have to move, in boot-clock ms. */
  #failoverAt = Infinity;

  constructor(context: LaunchContext) {
    this.#context = context;
  }

  planned(
    { snapshot, absent }: Model,
    { changes, wakeAt }: Pick<Plan, 'changes' | 'wakeAt'>,
  ): void {
    // A full plan has left units over, so there is no need to gather more.
    const units = changes.length < maxPlanChanges ? snapshot.units.size : Infinity;
    this.#planned = { units, machines: snapshot.machines.size };
    this.#failoverAt = absent.size === 0 ? Infinity : (wakeAt ?? Infinity);
  }

  /**
   * Waits while a launch is still arriving. It comes in many requests, and placing each at once
   * would cost hundreds of agents a pass and a write for every single unit.
   */
  async gather(): Promise<void> {
    const { view, clock, signal } = this.#context;
    const end = clock.monotonic() + maxGatherMs;
    for (let seen = this.#planned.units; !signal.aborted && clock.monotonic() < end;) {
      const { units, machines } = view.snapshot();
      const isArriving = Math.min(units.size - seen, machines.size) >= manyMachines;
      const isEnough = units.size - this.#planned.units >= maxPlanChanges;
      if (!isArriving || isEnough || this.#isFailoverDue()) return;
      seen = units.size;
      await clock.sleep(Math.min(maxPauseMs, gatherMsPerMachine * machines.size), signal);
    }
  }

  /**
   * Commits changes in parts, and pauses after each for as long as etcd was late with it.
   * @returns the results of the first changes; the others were dropped in favour of a failover
   */
  async commit(changes: readonly PlacementChange[]): Promise<CommitResult[]> {
    const { leadership, clock, signal } = this.#context;
    const results: CommitResult[] = [];
    for (;;) {
      const sentAt = clock.monotonic();
      const part = changes.slice(results.length, results.length + changesPerCommit);
      results.push(...(await leadership.commit(part)));
      const next = changes[results.length];
      if (next === undefined) return results;
      const lateMs = clock.monotonic() - sentAt - promptMs;
      if (lateMs > 0) await clock.sleep(Math.min(maxPauseMs, lateMs), signal);
      if (signal.aborted || (next.whileAbsent === undefined && this.#isFailoverDue()))
        return results;
    }
  }

  #isFailoverDue(): boolean {
    const { view, clock } = this.#context;
    const hasLostMachine = view.snapshot().machines.size < this.#planned.machines;
    return hasLostMachine || clock.monotonic() >= this.#failoverAt;
  }
}
