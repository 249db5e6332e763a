import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import type { PlacementChange } from '@muster/core/interfaces/leadership';
import type { RescheduleHistory } from '@muster/core/model/assignment';
import type { RequestedMove, StartedMove } from '@muster/core/model/move';
import type { ChangeWrite } from '@muster/core/model/rolling-update';
import type { ErrorComparison } from '@muster/core/model/traffic';
import type { UpSinceTimes } from './up-timer.ts';

/** The usual `PlanOptions.maxChanges`. musterd renews no lease while it plans that many units. */
export const maxPlanChanges = 4_000;

/**
 * The machines that count as failed, so that their units may fail over. The value is when this
 * leader first saw the machine absent, in boot-clock ms. An absent machine may not be listed yet.
 */
export type FailedMachineTimes = ReadonlyMap<string, number>;

/** A unit that could not be placed, with the reason and the refusals of the machines. */
export interface UnplacedUnit {
  readonly unit: string;
  readonly reason: string;
  /** Set if `reason` already mentions that the unit's machine is absent. */
  readonly namesAbsence?: true;
  readonly machines: readonly (PlacementRefusal & { readonly machine: string })[];
}

export interface PlanOptions {
  /** The current time, in boot-clock ms. */
  readonly now: number;
  /** Machines that count as failed. Units of other absent machines stay where they are. */
  readonly absentSince: FailedMachineTimes;
  /** After this long an absence, a machine has certainly stopped its `OnPartition=stop` units. */
  readonly certainAfterMs: number;
  /** The etcd revision and the boot-clock time of this leader's first plan. */
  readonly termStart?: { readonly revision: number; readonly at: number };
  /**
   * Machines that an operator has forgotten. Their assignments are removed once they have failed.
   */
  readonly forgotten?: ReadonlySet<string>;
  /** `Plan.relocations` of the previous plan. A new leader decides correctly without it. */
  readonly relocations?: ReadonlyMap<string, PendingRelocation>;
  /** The most machines to check when explaining why a unit is unplaced. Absent means all. */
  readonly maxReasons?: number;
  /** Units to which `maxReasons` and `maxChanges` do not apply. */
  readonly checkAllFor?: ReadonlySet<string>;
  /** Once the plan has this many changes, further new units are left to the next plan. */
  readonly maxChanges?: number;
  /** `Plan.observedConditions` of the previous plan. Absent for a new leader. */
  readonly observedConditions?: RescheduleObservations;
  /** `Plan.arrivals` of the previous plan. Absent for a new leader. */
  readonly arrivals?: UpSinceTimes;
  /** This leader's counts for `RouteErrorLimit=`, by `ComparedCopies.key`. */
  readonly errorCounts?: ReadonlyMap<string, ErrorComparison>;
}

/**
 * What the next plan has to know about a unit that has left its machine, or that waits until other
 * units have left its new one.
 */
export interface PendingRelocation {
  /** Why the unit left its machine, as the reason for its next assignment. Null if it left none. */
  readonly reason: string | null;
  /** The machine from which other units are evicted to make room for this one, or null. */
  readonly to: string | null;
}

/** The result of one planning pass. The changes are committed in the listed order. */
export interface Plan {
  /** The records of rolling updates. They are written first, because `changes` relies on them. */
  readonly changeWrites: readonly ChangeWrite[];
  /**
   * Whether `changeWrites` stores a new failure. The rest of the plan is then stale: discard it.
   */
  readonly findsFailure: boolean;
  readonly changes: readonly PlacementChange[];
  /** The units without a machine, sorted. These are not errors: the next plan tries again. */
  readonly unplaced: readonly UnplacedUnit[];
  /** Units that are between two machines, as input for the next plan. */
  readonly relocations: ReadonlyMap<string, PendingRelocation>;
  /** Groups of units that replace each other, so that `Replaces=` has no effect on them. Sorted. */
  readonly cycles: readonly (readonly string[])[];
  /** When to plan again even if no record changes, in boot-clock ms. Null if there is no need. */
  readonly wakeAt: number | null;
  /** Since when units with `Reschedule=` have been failed or up, as input for the next plan. */
  readonly observedConditions: RescheduleObservations;
  /** Units that have failed as often as `RescheduleLimit=` allows; sorted. */
  readonly exhausted: ReschedulePlan['exhausted'];
  /** The progress of the moves in the rebalance record. */
  readonly moves: readonly MoveState[];
  /** The progress of the moves for drains, users and rolling updates. */
  readonly requestedMoves: readonly MoveState<RequestedMove>[];
  /** `PlanState.disrupted` at the end of the plan. */
  readonly disrupted: ReadonlySet<string>;
  /**
   * Units whose turn has come, but that have to get the update on another machine: they may not be
   * down, or the new file does not suit their machine.
   */
  readonly toMove: readonly string[];
  /** Since when each copy has been up, as input for the next plan. */
  readonly arrivals: UpSinceTimes;
}

/** This leader's observations of each unit with `Reschedule=on-failure`, kept in memory. */
type RescheduleObservations = ReadonlyMap<string, RescheduleObservation>;

export interface RescheduleObservation {
  /** `failed` if its machine will not start it again. `up` if it runs or has succeeded. */
  readonly condition: 'failed' | 'up';
  /** Identifies the observed assignment and invocation. When it changes, `since` is reset. */
  readonly of: string;
  /** When this leader first saw the condition, in boot-clock ms. */
  readonly since: number;
}

/** A unit that has to leave the machine on which it failed. */
export interface DueReschedule {
  readonly machine: string;
  /** The reason that users see. */
  readonly reason: string;
  /** The failures to be stored with the placement. */
  readonly failures: RescheduleHistory;
}

export interface ReschedulePlan {
  readonly observedConditions: RescheduleObservations;
  readonly moves: ReadonlyMap<string, DueReschedule>;
  /** Units that have been up for so long that their failure history is reset. */
  readonly recovered: ReadonlySet<string>;
  /** Units that have failed and have no attempts left, with their machines; sorted. */
  readonly exhausted: readonly { readonly unit: string; readonly machine: string }[];
}

/**
 * The progress of a move:
 * - `begins`: this plan starts it.
 * - `moves`: it is in progress.
 * - `done`: its units are up on the new machine and nowhere else.
 * - `void`: it is obsolete.
 * - `fails`: a unit failed on the new machine. With `isReverted`, all run on at the old one.
 */
export type MoveProgress =
  | { readonly type: 'begins' | 'moves' | 'done' | 'void' }
  | { readonly type: 'fails'; readonly reason: string; readonly isReverted: boolean };

/** The stage of a move whose new copies are up. They become `warm` after `warmUpMs`. */
export type MoveWarmUpStage = 'warming' | 'warm';

export interface MoveState<Move = StartedMove> {
  readonly move: Move;
  readonly progress: MoveProgress;
  /** Set only for a move that frees its concurrency slot early. See `MoveSlots`. */
  readonly stage?: MoveWarmUpStage;
}
