import { maxParallelMoves } from '@muster/core/model/move';
import type { PlannedMove, Rebalance, StartedMove } from '@muster/core/model/move';
import { newRebalanceSimulation, isMoveWorthwhile, simulateMove } from './better-host.ts';
import type { RebalanceSimulation } from './better-host.ts';
import type { Model } from '../model/model.ts';
import { DisruptionBudget } from './disruption-budget.ts';
import { mayRebalanceNow, moveOrderFor, rebalanceGroupOf } from './move-group.ts';
import type { Plan } from '../placement/plan.ts';
import { findRebalanceMoves, rebalanceBlocker } from './rebalance.ts';
import { isSchedulable } from '../hosts/host.ts';
import type { Host } from '../hosts/host.ts';
import { unitsStoppedBy } from '../model/stored-moves.ts';
import { holderOf } from '../hosts/unit-status.ts';
import { isMoveActive } from './mover.ts';

type RebalanceRecord = Omit<Rebalance, 'modRevision'>;

/** The next change to the `rebalance` record. Null if it is unchanged. */
export type RebalanceStep =
  { readonly type: 'write'; readonly record: RebalanceRecord } | { readonly type: 'remove' } | null;

/** How many moves are precomputed, so that not every step has to search all units. */
const maxInAdvance = 64;
/** How long a new machine has to be present before units are moved to it automatically. */
const graceMs = 60_000;

/**
 * Drives a rebalance from move to move. It keeps only the precomputed moves and the join times of
 * machines in memory. All else is in the `rebalance` record, so that another leader can continue.
 */
export class Rebalancer {
  #next: PlannedMove[] = [];
  /**
   * When this leader first saw each new machine, in boot-clock ms. An automatic rebalance clears
   * it.
   */
  #newMachines = new Map<string, number>();
  /** Null until this leader's first look at the cluster. */
  #known: ReadonlySet<string> | null = null;
  /** The machines that count as new only because they were empty at that first look. */
  #foundEmpty = new Set<string>();

  /**
   * Decides the next step of the current rebalance, or whether one begins automatically.
   * @param model - the stored cluster, which is not changed
   * @param plan - made from that model
   * @param times - `now` in boot-clock ms, and `at` in ms since the epoch
   */
  step(
    model: Model,
    plan: Pick<Plan, 'moves' | 'changes' | 'changeWrites' | 'disrupted'>,
    times: { readonly now: number; readonly at: number },
  ): { readonly step: RebalanceStep; readonly wakeAt: number | null } {
    const { rebalance } = model.snapshot;
    // Rebalance only if the plan has no other changes, so that their result is visible first.
    const isQuiet =
      plan.changes.length + plan.changeWrites.length === 0 && rebalanceBlocker(model) === null;
    if (rebalance === null)
      return this.#beginAutomatically(model, plan.disrupted, { isQuiet, ...times });
    return { step: this.#continue(model, rebalance, { plan, isQuiet }), wakeAt: null };
  }

  #continue(
    model: Model,
    before: Rebalance,
    {
      plan,
      isQuiet,
    }: { readonly plan: Pick<Plan, 'moves' | 'disrupted'>; readonly isQuiet: boolean },
  ): RebalanceStep {
    const ended = endedBy(before, plan);
    const { moves, end, moved, limit, atOnce } = ended;
    const isOver = (record: RebalanceRecord): boolean =>
      record.moves.length === 0 && record.end?.type !== 'failed';
    const isEnough = limit !== null && moved + moves.length >= limit;
    if (end !== undefined || isEnough) {
      return isOver(before) && isOver(ended) ? { type: 'remove' } : stepTo(before, ended);
    }
    if (!isQuiet || moves.length >= atOnce) return stepTo(before, ended);
    const free = Math.min(atOnce, maxParallelMoves, (limit ?? Infinity) - moved) - moves.length;
    const begun = this.#take(model, free, new Set([...plan.disrupted, ...unitsStoppedBy(moves)]));
    if (begun.length > 0) return stepTo(before, { ...ended, moves: [...moves, ...begun] });
    return isOver(before) ? { type: 'remove' } : stepTo(before, ended);
  }

  #beginAutomatically(
    model: Model,
    disrupted: ReadonlySet<string>,
    { isQuiet, now, at }: { readonly isQuiet: boolean; readonly now: number; readonly at: number },
  ): { readonly step: RebalanceStep; readonly wakeAt: number | null } {
    this.#next = [];
    const later = { step: null, wakeAt: null };
    if (model.snapshot.policy?.rebalance !== 'auto') {
      this.#known = new Set();
      this.#newMachines.clear();
      this.#foundEmpty.clear();
      return later;
    }
    this.#updateMachines(model, now);
    if (this.#newMachines.size === 0) return later;
    // The grace period starts with the newest machine, because more may be joining.
    const dueAt = Math.max(...this.#newMachines.values()) + graceMs;
    if (now < dueAt) return { step: null, wakeAt: dueAt };
    if (!isQuiet) return later;
    const moves = this.#take(model, 1, disrupted);
    // A machine may be empty for good, such as one that is reserved for the proxy.
    const isDue = moves.some(({ to }) =>
      this.#newMachines.keys().some((id) => id === to || !this.#foundEmpty.has(id)),
    );
    this.#newMachines.clear();
    this.#foundEmpty.clear();
    if (!isDue) return later;
    const origin = { by: 'rebalance=auto', at };
    const record = { origin, limit: null, atOnce: 1, moved: 0, moves };
    return { step: { type: 'write', record }, wakeAt: null };
  }

  #updateMachines({ schedulable }: Model, now: number): void {
    // An uncordoned machine counts as new, because it may have lost its units.
    const open = schedulable.filter(({ maintenance }) => maintenance === null);
    const present = new Set(open.map(({ id }) => id));
    for (const id of this.#newMachines.keys()) if (!present.has(id)) this.#newMachines.delete(id);
    // A change of the leader, as in an upgrade, is no reason to restart units. But the last leader
    // may have been about to fill an empty machine.
    if (this.#known === null) {
      this.#foundEmpty = new Set(open.filter((host) => !hasOwnUnits(host)).map(({ id }) => id));
      this.#known = present.difference(this.#foundEmpty);
    }
    for (const id of present) if (!this.#known.has(id)) this.#newMachines.set(id, now);
    this.#known = present;
  }

  /** Takes up to `count` of the precomputed moves, and computes new ones if none is left. */
  #take(model: Model, count: number, disrupted: ReadonlySet<string>): StartedMove[] {
    const known = model.index.tentatively(() => this.#takeKnown(model, count, disrupted));
    if (known.length > 0) return known;
    const found = model.index.tentatively(() => takeFirst(findRebalanceMoves(model), maxInAdvance));
    this.#next = found.map(({ gain: _gain, ...move }) => move);
    return model.index.tentatively(() => this.#takeKnown(model, count, disrupted));
  }

  #takeKnown(model: Model, count: number, disrupted: ReadonlySet<string>): StartedMove[] {
    const taken: StartedMove[] = [];
    if (this.#next.length === 0) return taken;
    const state = newRebalanceSimulation(model);
    const budget = new DisruptionBudget(model, 'move', new Set(disrupted));
    const revisionOf = (unit: string): number => holderOf(model.snapshot, unit)?.modRevision ?? 0;
    while (taken.length < count) {
      const next = this.#next.shift();
      if (next === undefined) break;
      if (applyMove(state, next, budget))
        taken.push({ ...next, revisions: next.units.map(revisionOf) });
    }
    return taken;
  }
}

function hasOwnUnits({ placed }: Host): boolean {
  return placed.values().some(({ requirements }) => !requirements.isGlobal);
}

/** Returns the record without its finished moves, with the count and any failure updated. */
function endedBy(before: Rebalance, { moves }: Pick<Plan, 'moves'>): RebalanceRecord {
  const { modRevision: _, ...record } = before;
  const done = moves.filter(({ progress }) => progress.type === 'done').length;
  const [failure] = moves.flatMap(({ progress }) => (progress.type === 'fails' ? [progress] : []));
  const end = record.end ?? (failure && { type: 'failed' as const, reason: failure.reason });
  return {
    ...record,
    moved: record.moved + done,
    moves: moves.filter(isMoveActive).map(({ move: each }) => each),
    ...(end === undefined ? {} : { end }),
  };
}

function stepTo(before: Rebalance, record: RebalanceRecord): RebalanceStep {
  const { modRevision: _, ...stored } = before;
  return JSON.stringify(stored) === JSON.stringify(record) ? null : { type: 'write', record };
}

/** Applies a precomputed move to the model. Returns false if it is no longer an improvement. */
function applyMove(
  state: RebalanceSimulation,
  { units, from: source, to: target }: PlannedMove,
  budget: DisruptionBudget,
): boolean {
  const { model } = state;
  const [from, to] = [model.hosts.get(source), model.hosts.get(target)];
  const unit = from?.placed.get(units[0] ?? '');
  if (from === undefined || to === undefined || unit === undefined) return false;
  if (!isSchedulable(from) || from.maintenance !== null) return false;
  const group = rebalanceGroupOf(model, unit, from);
  const isSame = group?.length === units.length && group.every(({ name }, i) => name === units[i]);
  if (group === null || !isSame || !isMoveWorthwhile(state, group, { from, to })) return false;
  if (!mayRebalanceNow(model, group, budget)) return false;
  if (moveOrderFor(group) === 'stop-first') for (const each of group) budget.spend(each);
  simulateMove(state, group, { from, to });
  return true;
}

function takeFirst<T>(items: Iterable<T>, count: number): T[] {
  const found: T[] = [];
  for (const item of items) {
    found.push(item);
    if (found.length === count) break;
  }
  return found;
}
