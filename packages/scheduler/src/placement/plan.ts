import type {
  ChangeWrite,
  PlacementChange,
  PlacementFailures,
  Refusal,
  RequestedMove,
  StartedMove,
} from '@muster/core';
import type { Arrivals } from './up-timer.ts';

/**
 * machine → when this leader first saw that it has assignments but no presence (boot-clock ms).
 * Machines in this map count as failed: their units may be moved. Others do not, even if they are
 * absent.
 */
export type Absences = ReadonlyMap<string, number>;

/** Why a unit has no machine, or lacks some, and why machines refuse it. */
export interface Unplaced {
  readonly unit: string;
  readonly reason: string;
  /** `reason` already says that the unit's machine is absent. */
  readonly namesAbsence?: true;
  readonly machines: readonly (Refusal & { readonly machine: string })[];
}

export interface PlanOptions {
  /** Boot-clock ms. */
  readonly now: number;
  /** Machines that count as failed. Units of other absent machines stay where they are. */
  readonly absentSince: Absences;
  /**
   * How long a machine has to be absent until no unit with `OnPartition=stop` can run on it any
   * more.
   */
  readonly certainAfterMs: number;
  /**
   * Machines that an operator has forgotten. No assignments to them are kept once they count as
   * failed.
   */
  readonly forgotten?: ReadonlySet<string>;
  /** From the previous plan. A new leader has none, and decides correctly without it. */
  readonly relocations?: ReadonlyMap<string, Relocation>;
  /** How many machines at most are checked to explain why a unit cannot be placed; absent: all. */
  readonly maxReasons?: number;
  /** Units for which all machines are checked nevertheless. */
  readonly checkAllFor?: ReadonlySet<string>;
  /** A plan with this many changes leaves further new units to the next one; absent: it has all. */
  readonly maxChanges?: number;
  /** From the previous plan; absent: this leader has seen nothing yet. */
  readonly observedConditions?: ObservedConditions;
  /** From the previous plan. See `Arrivals`. */
  readonly arrivals?: Arrivals;
}

/**
 * What the next plan has to know about a unit that has left its machine, or that waits until other
 * units have left its new one.
 */
export interface Relocation {
  /**
   * Why the unit left its machine. Its next assignment gets this reason. null: it has left none.
   */
  readonly reason: string | null;
  /** The machine that other units are leaving to make room for this one; null: there is none. */
  readonly to: string | null;
}

/** What has to be written. The changes are committed in this order. */
export interface Plan {
  /** They are written first, because the turns in `changes` rely on them. */
  readonly changeWrites: readonly ChangeWrite[];
  /**
   * One of them stores a new failure. The rest of the plan was decided without it, and must not be
   * written.
   */
  readonly findsFailure: boolean;
  readonly changes: readonly PlacementChange[];
  /**
   * Sorted by unit. These are results, not errors: users see them, and the next plan tries again.
   */
  readonly unplaced: readonly Unplaced[];
  /**
   * For the next plan: units that have left their machine, or wait until others have left the new
   * one.
   */
  readonly relocations: ReadonlyMap<string, Relocation>;
  /**
   * Groups of units that replace each other, so that `Replaces=` has no effect among them. Sorted.
   */
  readonly cycles: readonly (readonly string[])[];
  /** When to plan again if no record changes before, in boot-clock ms; null: not necessary. */
  readonly wakeAt: number | null;
  /** For the next plan. */
  readonly observedConditions: ObservedConditions;
  /** Units that have failed as often as `RescheduleLimit=` allows; sorted. */
  readonly exhausted: ReschedulePlan['exhausted'];
  /** The moves in the rebalance record, and how far they are. */
  readonly moves: readonly MoveState[];
  /** The same for the moves of drains and users. */
  readonly requestedMoves: readonly MoveState<RequestedMove>[];
  readonly rolling: RollingChanges;
  /** For the next plan. */
  readonly arrivals: Arrivals;
}

/** How far rolling changes are. */
export interface RollingChanges {
  /** Units that have got their new content just now, and count as down until they have proven it. */
  readonly settling: ReadonlySet<string>;
  /**
   * Units whose turn has come but that may not be down, or do not suit their machine any more. They
   * get their new content on another one.
   */
  readonly toMove: readonly string[];
}

/**
 * unit → what this leader has seen of it, for units with `Reschedule=on-failure`. A new leader
 * starts with nothing.
 */
export type ObservedConditions = ReadonlyMap<string, ObservedCondition>;

export interface ObservedCondition {
  /** `failed`: its machine will not start it again. `up`: it runs, or has ended successfully. */
  readonly condition: 'failed' | 'up';
  /** Identifies the assignment and the run that were seen. */
  readonly of: string;
  /** When this leader first saw the condition, in boot-clock ms. */
  readonly since: number;
}

/** A unit that has to leave the machine on which it failed. */
export interface FailedMove {
  readonly machine: string;
  /** One phrase for people. */
  readonly reason: string;
  /** The failures to be stored with the placement. */
  readonly failures: PlacementFailures;
}

export interface ReschedulePlan {
  readonly observedConditions: ObservedConditions;
  readonly moves: ReadonlyMap<string, FailedMove>;
  /** Units that have been up for so long that their earlier failures are forgotten. */
  readonly recovered: ReadonlySet<string>;
  /** Units that have failed and have no attempts left, with their machines; sorted. */
  readonly exhausted: readonly { readonly unit: string; readonly machine: string }[];
  /** Times in boot-clock ms at which there is more to decide. */
  readonly deadlines: readonly number[];
}

/**
 * How far a move is.
 * - `begins`: this plan begins it.
 * - `moves`: it is under way.
 * - `done`: its units are up on the new machine and nowhere else.
 * - `void`: there is nothing left to do.
 * - `fails`: a unit does not run on the new machine. `isReverted`: all units stay on the old one,
 *   where they still run.
 */
export type MoveProgress =
  | { readonly type: 'begins' | 'moves' | 'done' | 'void' }
  | { readonly type: 'fails'; readonly reason: string; readonly isReverted: boolean };

/** The new copies are up. They are `warm` after `warmUpMs`, and the move then only waits. */
export type MoveStage = 'warming' | 'warm';

export interface MoveState<Move = StartedMove> {
  readonly move: Move;
  readonly progress: MoveProgress;
  /** Only a move that gives up its slot before its end has a stage. */
  readonly stage?: MoveStage;
}
