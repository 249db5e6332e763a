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
  /** The names of the moving units, sorted. */
  readonly units: readonly string[];
  readonly from: string;
  readonly to: string;
  readonly order: MoveOrder;
  /** A human-readable explanation of the move. */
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

/** The requester of a move that is not part of a rebalance. */
export type MoveRequester =
  | { readonly type: 'drain'; readonly machine: string }
  | { readonly type: 'user'; readonly by: string }
  /** A rolling update starts the new version on another machine, to avoid downtime. */
  | {
      readonly type: 'rolling';
      /** Mod revision of `unit/<name>` with the new content, or of a newer credential. */
      readonly unitRevision: Revision;
    };

/** A move of a drain, or one that a user asked for. */
export interface RequestedMove extends StartedMove {
  readonly asker: MoveRequester;
  /** The machines on which the units failed in earlier attempts of this move. */
  readonly failedOn: readonly string[];
  /** The units were down before the move. After a failure they stay, and the machine is not blamed. */
  readonly wasDown?: true;
  /** The units that were not up before the move (see `Assignment.wasUp`). Absent if all were up. */
  readonly down?: readonly string[];
  /** Why the units failed on the new machine. Set until they are back on the old machine. */
  readonly failure?: string;
  /** The move was given up. Only a rolling update's move is then kept, until it is superseded. */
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

/** Returns the moves in progress, without the abandoned moves of failed rolling updates. */
export function movesUnderWay(requested: RequestedMoves | null): readonly RequestedMove[] {
  return (requested?.moves ?? []).filter(({ isOver }) => isOver !== true);
}

/** How many moves may start their new copies at once, including those of a rebalance. */
export const maxParallelMoves = 50;

/** `stopped`: a user ended the rebalance. `failed`: a unit failed or ended on its new machine. */
export const rebalanceEndReasons = ['stopped', 'failed'] as const;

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
  /** The maximum number of moves. If null, the rebalance goes on while moves improve placement. */
  readonly limit: number | null;
  /** How many moves may be under way at once, at least 1. */
  readonly atOnce: number;
  /** How many moves are complete. */
  readonly moved: number;
  /** The moves that are under way. */
  readonly moves: readonly StartedMove[];
  /** If this is set, the leader begins no more moves, and only completes those under way. */
  readonly end?: {
    readonly type: (typeof rebalanceEndReasons)[number];
    /** A human-readable explanation of why the rebalance ended. */
    readonly reason: string;
  };
  readonly modRevision: Revision;
}

/** The moves that a rebalance would make now. */
export interface RebalancePlan {
  /** Why no move can begin now, as a sentence without a full stop. Null if a move can begin. */
  readonly obstacle: string | null;
  /** The moves in execution order. `gain` describes what each move improves. */
  readonly moves: readonly (PlannedMove & { readonly gain: string })[];
}
