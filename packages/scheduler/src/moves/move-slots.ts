import { maxParallelMoves } from '@muster/core/model/move';
import type { RequestedMove } from '@muster/core/model/move';
import { defaultAvailability } from '@muster/core/options/availability';
import { missingReachOf } from '@muster/core/status/proxy-reach';
import { hasReachedDesiredState } from '../hosts/unit-status.ts';
import { isAddressUnpublished } from '../model/copy-address.ts';
import { assignedSpecOn } from '../model/rolling-units.ts';
import type { PlanState } from '../placement/plan-state.ts';
import type { MoveWarmUpStage, MoveState } from '../placement/plan.ts';

/** Bounds the size of the `moves` record, which is rewritten whenever a move begins or ends. */
const maxMovingUnits = 250;

/** Adds the warm-up stage to a drain's move whose new copies are up beside the old ones. */
export function withWarmUpStage(
  { model, upTimer }: PlanState,
  state: MoveState<RequestedMove>,
): MoveState<RequestedMove> {
  const { asker, order, units, to } = state.move;
  if (asker.type !== 'drain' || order !== 'successor-first' || state.progress.type !== 'moves')
    return state;
  const isUp = (unit: string): boolean =>
    hasReachedDesiredState(model, unit, to) &&
    !isAddressUnpublished(model, unit, to) &&
    missingReachOf(model.snapshot, { unit, machine: to }) === null;
  if (!units.every(isUp)) return state;
  const areWarm = units.map((unit) => {
    const { warmUpMs } =
      assignedSpecOn(model, unit, to)?.requirements.availability ?? defaultAvailability;
    return upTimer.hasLasted(model.snapshot, { unit, machine: to }, warmUpMs);
  });
  return { ...state, stage: areWarm.includes(false) ? 'warming' : 'warm' };
}

/**
 * Limits the concurrency of moves. At most `maxParallelMoves` start their copies at a time, and no machine
 * has more than that many which are starting or warming up.
 */
export class MoveSlots {
  /** For each machine, the number of moves to it that are not warm yet. */
  readonly #arriving = new Map<string, number>();
  #moves = 0;
  #units = 0;
  #starting = 0;
  #hasFailure = false;

  take(move: Pick<RequestedMove, 'units' | 'to'>, stage?: MoveWarmUpStage): void {
    this.#moves += 1;
    this.#units += move.units.length;
    if (stage === undefined) this.#starting += 1;
    if (stage !== 'warm') this.#arriving.set(move.to, (this.#arriving.get(move.to) ?? 0) + 1);
  }

  /** Counts a failed move that waits for its retry. It puts no load on any machine. */
  postpone(): void {
    this.#moves += 1;
    this.noteFailure();
  }

  /** After a failure, no slot is freed early, so that a bad machine gets few further units. */
  noteFailure(): void {
    this.#hasFailure = true;
  }

  /** Whether one more move may start its copies, whichever machine it chooses. */
  mayStart(): boolean {
    return Math.max(this.#starting, ...this.#arriving.values()) < maxParallelMoves;
  }

  /** Whether there is a slot for another move. */
  isFree(): boolean {
    if (this.#moves < maxParallelMoves) return true;
    return !this.#hasFailure && this.#units < maxMovingUnits && this.mayStart();
  }
}
