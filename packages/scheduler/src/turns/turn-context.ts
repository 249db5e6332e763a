import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { Assignment } from '@muster/core/model/assignment';
import type { RollingRequestGroup } from '@muster/core/model/rolling-update';
import { processActivityOf } from '@muster/core/status/activity';
import { blockingFailure } from '@muster/core/status/failed-change';
import { mayFailureClearSoon } from '../rolling-updates/failure-recovery.ts';
import { healthStatusOn, upToDateState } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { isMoveForLatestChange } from '../moves/move-progress.ts';
import type { CopyKey } from '../hosts/copy-key.ts';

/**
 * Why a unit does not get its turn in a rolling update:
 * - `failed`: `unit` has failed with the new file.
 * - `down`: `units` have to be up first. `limit` is the `MaxUnavailable=` that they use up.
 * - `move`: `unit` has to get its new file on another machine first.
 * - `busy`: something is in progress that ends by itself.
 * - `held`: a user has to intervene.
 * - `away`: its machine is absent, or musterd was stopped there.
 */
export type TurnBlocker = { readonly reason: string } & (
  | { readonly type: 'failed' | 'move'; readonly unit: string }
  | { readonly type: 'down'; readonly units: ReadonlySet<string>; readonly limit?: string }
  | { readonly type: 'busy' | 'held' | 'away' }
);

/** The input for deciding turns, shared by the leader and the explanations. */
export interface TurnDecisionInput {
  readonly model: Model;
  /** Units that are between two machines. */
  readonly activeMoves: Pick<ReadonlySet<string>, 'has'>;
  /** Whether the copy has been up for long enough. */
  readonly isAvailable: (name: string, machine: string) => boolean;
  /** Templates and units of which only one copy is updated until it has lasted `CanarySec=`. */
  readonly canaries?: ReadonlySet<string>;
  /** The requests of each change as this plan stores them. Without it, the stored ones count. */
  readonly changeRequests?: ReadonlyMap<string, readonly RollingRequestGroup[]>;
  /** `PlanState.disrupted`, to which the turns are charged. */
  readonly disrupted: Set<string>;
  /** The output: copies whose turn has come are added here. */
  readonly turns: Set<CopyKey>;
}

/** Returns the unit's holder assignments, sorted by machine. */
export function holdersOf({ snapshot }: Model, name: string): Assignment[] {
  return holderAssignmentsOf(snapshot, name).sort((a, b) => (a.machine < b.machine ? -1 : 1));
}

/** Whether a service or a setup is starting, or has not passed its check yet. Running jobs do not count. */
export function isStartingOn(model: Model, name: string, machine: string): boolean {
  if (healthStatusOn(model, name, machine) === 'pending') return true;
  const state = upToDateState(model, name, machine);
  const activity = state && processActivityOf(state);
  if (state === null || (activity !== 'starting' && activity !== 'restarting')) return false;
  return (
    model.specs.get(name)?.isOneshot !== true ||
    unitFactsIn(model.snapshot, name, state.hash).isSetup
  );
}

export function machineAwayBlocker({ hosts }: Model, machine: string): TurnBlocker {
  const reason = hosts.has(machine)
    ? `musterd was stopped on ${machine}`
    : `machine ${machine} is down`;
  return { type: 'away', reason };
}

/** Returns a blocker if a stored failure of the rolling update holds the unit back. */
export function changeFailureBlocker(model: Model, name: string): TurnBlocker | null {
  const unit = model.snapshot.units.get(name);
  const failure = unit === undefined ? null : blockingFailure(model.snapshot, unit);
  if (failure === null) return null;
  if (mayFailureClearSoon(model, failure))
    return { type: 'busy', reason: `${failure.unit} has to be up first` };
  const isGlobal = model.specs.get(failure.unit)?.requirements.isGlobal === true;
  const where = isGlobal ? ` on ${failure.machine}` : '';
  return { type: 'held', reason: `${failure.unit} has failed${where}` };
}

/** Returns a blocker if a rolling move of one of these units has failed on every target. */
export function failedMoveBlocker(model: Model, names: readonly string[]): TurnBlocker | null {
  const move = model.snapshot.moves?.moves.find((each) => {
    const isOurs = each.isOver === true && each.units.some((name) => names.includes(name));
    return isOurs && isMoveForLatestChange(model, each);
  });
  return move === undefined ? null : { type: 'held', reason: move.failure ?? move.reason };
}
