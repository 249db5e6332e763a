import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import { hasFailedOn, hasReachedDesiredState } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { decideMove, updatedAffinityGroupOf } from '../moves/decide-move.ts';
import { forecastBudget } from '../moves/disruption-budget.ts';
import type { DisruptionBudget } from '../moves/disruption-budget.ts';
import { holdersOf } from '../turns/turn-context.ts';
import type { TurnBlocker } from '../turns/turn-context.ts';
import { findTurnBlockers } from '../turns/turns.ts';
import type { DryRun } from './dry-run.ts';
import { copyKey } from '../hosts/copy-key.ts';
import type { CopyKey } from '../hosts/copy-key.ts';
import { allMoves } from '../model/stored-moves.ts';

type WaitReasons = ReturnType<PlacementExplainer['waiting']>;
type WaitReason = NonNullable<ReturnType<WaitReasons['get']>>;

interface Situation {
  readonly model: Model;
  readonly outcome: () => DryRun;
  readonly budget: DisruptionBudget;
  /** Units whose move has begun and can go on. */
  readonly moving: ReadonlySet<string>;
  /** The turns that the leader is about to give. */
  readonly turns: ReadonlySet<CopyKey>;
}

/**
 * Explains why units wait for their turn, and whether they are stuck. See `PlacementExplainer.waiting`.
 * @param outcome - returns the dry run of the same snapshot; it is called only if units are down
 */
export function explainTurnWaits(
  model: Model,
  names: readonly string[],
  outcome: () => DryRun,
): WaitReasons {
  const waiting = names.filter(
    (name) => model.pending.has(name) || model.credentials.outdated.has(name),
  );
  if (waiting.length === 0) return new Map();
  const activeMoves = unitsBetweenMachines(model);
  const turns = new Set<CopyKey>();
  // Only the leader knows how long a unit has been up, so assume that the time has passed.
  const isAvailable = (name: string, machine: string): boolean =>
    hasReachedDesiredState(model, name, machine);
  const blockers = findTurnBlockers({
    model,
    activeMoves,
    turns,
    isAvailable,
    disrupted: new Set(),
  });
  const budget = forecastBudget(model);
  const moving = new Set([...activeMoves].filter((name) => !isStranded(model, name, outcome)));
  const situation = { model, outcome, moving, turns, budget };
  // The units of a group share one blocker object, so each is explained only once.
  const evaluated = new Map<TurnBlocker, WaitReason>();
  return new Map(
    waiting.map((name) => {
      const blocker = blockers.get(name);
      if (blocker === undefined) return [name, { reason: 'it is next', isStuck: false }];
      return [
        name,
        evaluated.getOrInsertComputed(blocker, () => explainBlocker(situation, blocker)),
      ];
    }),
  );
}

function unitsBetweenMachines({ snapshot }: Model): ReadonlySet<string> {
  return new Set(
    allMoves(snapshot).flatMap(({ units, from, revisions }) =>
      units.filter(
        (unit, i) => snapshot.assignments.get(unit)?.get(from)?.modRevision !== revisions[i],
      ),
    ),
  );
}

/** Whether a moving unit has left its machine, and no machine takes it any more. */
function isStranded({ snapshot }: Model, name: string, outcome: () => DryRun): boolean {
  return !snapshot.assignments.has(name) && outcome().unplaced.has(name);
}

function explainBlocker(situation: Situation, blocker: TurnBlocker): WaitReason {
  const { type, reason } = blocker;
  if (type === 'failed') return { reason, isStuck: staysDown(situation, blocker.unit) !== null };
  if (type === 'down') {
    const stuck = explainDownUnits(situation, blocker.units);
    if (stuck === null) return { reason, isStuck: false };
    if (blocker.limit === undefined) return stuck;
    const remedy = `${blocker.limit} lets no more be down; with a higher one in the unit file, or fewer instances, the others go on`;
    return { ...stuck, reason: `${stuck.reason}, and ${remedy}` };
  }
  if (type === 'move') return explainMoveBlocker(situation, blocker.unit, reason);
  if (type === 'away') return { reason, isStuck: false, isAway: true };
  return { reason, isStuck: type === 'held' };
}

/** Reports as stuck if there are units and none will come up by itself. Otherwise returns null. */
function explainDownUnits(situation: Situation, units: ReadonlySet<string>): WaitReason | null {
  const reasons = [...units].sort().map((name) => staysDown(situation, name));
  const [reason = null] = reasons;
  return reason === null || reasons.includes(null) ? null : { reason, isStuck: true };
}

/** Returns why the unit will not come up by itself, or null if it may. */
function staysDown({ model, outcome, moving, turns }: Situation, name: string): string | null {
  if (moving.has(name) || turns.has(copyKey(name, null))) return null;
  const [holder] = holdersOf(model, name);
  if (holder !== undefined && model.hosts.has(holder.machine)) {
    const { machine } = holder;
    if (turns.has(copyKey(name, machine)) || !hasFailedOn(model, name, machine)) return null;
    const { changes, plan } = outcome();
    const isRescheduled =
      model.specs.get(name)?.requirements.reschedule != null &&
      model.failing.has(name) &&
      !plan.exhausted.some(({ unit }) => unit === name);
    return changes.has(name) || isRescheduled ? null : `${name} has failed`;
  }
  const { held, unplaced, changes, isEnding } = outcome();
  if (holder !== undefined && held.has(holder.machine)) {
    return `${name} is on ${holder.machine}, which is down, and failover is stopped`;
  }
  const reason = unplaced.get(name)?.reason;
  if (reason === undefined || changes.has(name)) return null;
  // The unit is not stuck while others stop, move or change, because that may make room.
  return isEnding || moving.size > 0 || turns.size > 0 ? null : `${name} is down: ${reason}`;
}

function explainMoveBlocker(situation: Situation, name: string, why: string): WaitReason {
  const { model, budget, moving, turns } = situation;
  const underWay = { reason: why, isStuck: false };
  const [holder] = holdersOf(model, name);
  const from = holder && model.hosts.get(holder.machine);
  const unit = from?.placed.get(name);
  if (from === undefined || unit === undefined) return underWay;
  const group = updatedAffinityGroupOf(model, unit, from);
  const refused = new Set<string>();
  const refusal: DisruptionBudget['refusal'] = (member) => {
    const found = budget.refusal(member);
    if (found !== null) for (const down of budget.downWith(member.name)) refused.add(down);
    return found;
  };
  const options = { budget: { refusal, spend: () => undefined }, busy: moving };
  const departure = model.index.tentatively(() => decideMove(model, group, from, options));
  if (departure.type === 'goes') return underWay;
  const reason = `${why}, but ${departure.reason}`;
  if (departure.type === 'waits')
    return explainDownUnits(situation, refused) ?? { reason, isStuck: false };
  // The move is not stuck while other units move or change, because that may make room.
  return { reason, isStuck: departure.type === 'held' || (moving.size === 0 && turns.size === 0) };
}
