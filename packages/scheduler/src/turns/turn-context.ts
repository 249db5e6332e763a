import { activityOf, holdingFailure, isHolder } from '@muster/core';
import type { Assignment } from '@muster/core';
import { mayBeLiftedSoon } from '../changes/lifting.ts';
import { answeringState, checkStatusOn } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { isForPresentChange } from '../moves/move-progress.ts';
import type { CopyKey } from '../hosts/copy-key.ts';

/**
 * The obstacle that keeps a unit from its turn in a rolling change:
 * - `failed`: `unit` has failed with the new content.
 * - `down`: `units` have to be up first. `limit` is the `MaxUnavailable=` that they use up.
 * - `move`: `unit` has to get its new content on another machine first.
 * - `busy`: something is under way that ends by itself.
 * - `held`: only a person can let it go on.
 * - `away`: its machine is absent, or musterd was stopped there.
 */
export type Obstacle = { readonly reason: string } & (
  | { readonly type: 'failed' | 'move'; readonly unit: string }
  | { readonly type: 'down'; readonly units: ReadonlySet<string>; readonly limit?: string }
  | { readonly type: 'busy' | 'held' | 'away' }
);

/** The facts that turns are decided from, by the leader and for explanations. */
export interface TurnContext {
  readonly model: Model;
  /** Units that are between two machines. */
  readonly activeMoves: Pick<ReadonlySet<string>, 'has'>;
  /** Whether the copy has been up for long enough. */
  readonly isProven: (name: string, machine: string) => boolean;
  /** Templates and units of which only one copy gets a change, until that is proven. */
  readonly canaries?: ReadonlySet<string>;
  /** Gets the copies whose turn has come, as in `PlanState`. */
  readonly turns: Set<CopyKey>;
}

/** Sorted by machine. */
export function holdersOf({ snapshot }: Model, name: string): Assignment[] {
  const stored = [...(snapshot.assignments.get(name)?.values() ?? [])];
  return stored.filter(isHolder).sort((a, b) => (a.machine < b.machine ? -1 : 1));
}

/**
 * Whether a service is still starting, or has not passed its check yet. A oneshot in the same state
 * is at work instead.
 */
export function isStartingOn(model: Model, name: string, machine: string): boolean {
  if (checkStatusOn(model, name, machine) === 'pending') return true;
  const state = answeringState(model, name, machine);
  const activity = state && activityOf(state);
  return (
    (activity === 'starting' || activity === 'restarting') &&
    model.specs.get(name)?.isOneshot !== true
  );
}

export function awayObstacle({ hosts }: Model, machine: string): Obstacle {
  const reason = hosts.has(machine)
    ? `musterd was stopped on ${machine}`
    : `machine ${machine} is absent`;
  return { type: 'away', reason };
}

/** Says that a stored failure holds the unit back; null: none does. */
export function storedFailureOf(model: Model, name: string): Obstacle | null {
  const unit = model.snapshot.units.get(name);
  const failure = unit === undefined ? null : holdingFailure(model.snapshot, unit);
  if (failure === null) return null;
  if (mayBeLiftedSoon(model, failure))
    return { type: 'busy', reason: `${failure.unit} has to be up first` };
  const isGlobal = model.specs.get(failure.unit)?.requirements.isGlobal === true;
  const where = isGlobal ? ` on ${failure.machine}` : '';
  return { type: 'held', reason: `${failure.unit} has failed${where}` };
}

/** Looks for a unit that was tried on other machines with the present change, and ran on none. */
export function failedMoveOf(model: Model, names: readonly string[]): Obstacle | null {
  const move = model.snapshot.moves?.moves.find((each) => {
    const isOurs = each.isOver === true && each.units.some((name) => names.includes(name));
    return isOurs && isForPresentChange(model, each);
  });
  return move === undefined ? null : { type: 'held', reason: move.failure ?? move.reason };
}
