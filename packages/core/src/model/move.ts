import type { Origin, Revision } from './unit.ts';

/**
 * The order in which a running unit moves. `successor-first`: the old copy runs until the new one
 * is up. `stop-first`: the old copy ends before the new one starts, for units that may not run
 * twice.
 */
export const moveOrders = ['successor-first', 'stop-first'] as const;
export type MoveOrder = (typeof moveOrders)[number];

/** A unit that moves to another machine, with all units that `MachineOf=` ties to it. */
export interface PlannedMove {
  /** Sorted. */
  readonly units: readonly string[];
  readonly from: string;
  readonly to: string;
  readonly order: MoveOrder;
  /** One phrase for people. */
  readonly reason: string;
}

/** A move that the leader carries out, or is about to begin. */
export interface StartedMove extends PlannedMove {
  /**
   * For each of `units`, the mod revision of its assignment when the move was decided. As long as
   * the assignment still has this revision, the unit has not moved yet.
   */
  readonly revisions: readonly Revision[];
}

/** The origin of a move that is not part of a rebalance. */
export type MoveAsker =
  | { readonly type: 'drain'; readonly machine: string }
  | { readonly type: 'user'; readonly by: string }
  /** A unit that is not to be down gets its new content on another machine. */
  | {
      readonly type: 'rolling';
      /** Mod revision of `unit/<name>` with the new content, or of a newer credential. */
      readonly unitRevision: Revision;
    };

/** A move of a drain, or one that a user asked for. */
export interface RequestedMove extends StartedMove {
  readonly asker: MoveAsker;
  /** Machines on which the units did not run in earlier attempts. */
  readonly failedOn: readonly string[];
  /** The units were down before, so that a failure on the new machine says nothing about it. */
  readonly wasDown?: true;
  /** The units that were not up before the move, as for `Assignment.wasUp`. Absent: all were. */
  readonly down?: readonly string[];
  /** Why the units did not run on the new machine. Set until they are back on the old one. */
  readonly failure?: string;
  /** No other machine is tried. Only a rolling change is kept like this, until it is replaced. */
  readonly isOver?: true;
}

/**
 * Moves that the leader carries out, besides those of a rebalance. Stored under `moves`. The API
 * adds what users ask for, and the leader everything else.
 */
export interface RequestedMoves {
  readonly moves: readonly RequestedMove[];
  readonly modRevision: Revision;
}

/** Leaves out failed rolling changes, which are only remembered. */
export function movesUnderWay(requested: RequestedMoves | null): readonly RequestedMove[] {
  return (requested?.moves ?? []).filter(({ isOver }) => isOver !== true);
}

/** How many moves may start their new copies at once, including those of a rebalance. */
export const maxMoves = 50;

/** `stopped`: a user ended the rebalance. `failed`: a unit failed or ended on its new machine. */
export const rebalanceEnds = ['stopped', 'failed'] as const;

/**
 * A rebalance under way, stored under `rebalance`. It moves running units to the machines where the
 * scheduler would place them now.
 *
 * The API writes the record when a user starts or stops a rebalance. The leader updates it with
 * each move, and removes it after the last one. The record of a failed rebalance stays, so that
 * users see why.
 */
export interface Rebalance {
  readonly origin: Origin;
  /** The rebalance ends after this many moves. null: after all that improve the placement. */
  readonly limit: number | null;
  /** How many moves may be under way at once, at least 1. */
  readonly atOnce: number;
  /** How many moves are complete. */
  readonly moved: number;
  /** The moves that are under way. */
  readonly moves: readonly StartedMove[];
  /** If this is set, the leader begins no more moves, and only completes those under way. */
  readonly end?: {
    readonly type: (typeof rebalanceEnds)[number];
    /** One phrase for people. */
    readonly reason: string;
  };
  readonly modRevision: Revision;
}

/** The moves that a rebalance would make now. */
export interface RebalancePlan {
  /** Why no move can begin now, a sentence without its full stop. null if one can. */
  readonly obstacle: string | null;
  /** In the order in which the leader would make them. `gain` says what the move improves. */
  readonly moves: readonly (PlannedMove & { readonly gain: string })[];
}
