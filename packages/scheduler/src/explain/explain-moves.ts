import { isHolder, movesUnderWay } from '@muster/core';
import type { Explainer, UnitDeparture, RequestedMove } from '@muster/core';
import { isRunning } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { depart, groupOf, groupsOn } from '../moves/departure.ts';
import type { Departure } from '../moves/departure.ts';
import { DownBudget } from '../moves/down-budget.ts';
import { startOfMove } from '../moves/move-group.ts';

/**
 * Says how the units of a machine leave it when it is drained; sorted by unit. The model is
 * changed.
 */
export function explainDrain(
  model: Model,
  machine: string,
  isForced: boolean,
): readonly UnitDeparture[] {
  const { snapshot, hosts } = model;
  const found = new Map<string, UnitDeparture>();
  const task = snapshot.maintenance.get(machine)?.task;
  for (const [unit, reason] of Object.entries(task?.failed ?? {})) {
    found.set(unit, { unit, type: 'failed', to: null, order: null, reason });
  }
  for (const { units, from, to, order, reason, asker } of movesUnderWay(snapshot.moves)) {
    const isOfDrain = asker.type === 'drain' && asker.machine === machine;
    if (from !== machine && !isOfDrain) continue;
    // The leader writes `drained` before it removes the last moves, which are complete by then.
    if (isOfDrain && task?.state === 'drained') continue;
    for (const unit of units) found.set(unit, { unit, type: 'moves', to, order, reason });
  }
  const host = hosts.get(machine);
  if (host === undefined) return sorted(found);
  const busy = movingUnits(model);
  const whole = new DownBudget(model, busy);
  const budget = unspent(whole);
  for (const group of groupsOn(model, host)) {
    if (group.some(({ name }) => found.has(name))) continue;
    const departure = depart(model, group, host, {
      isForced: isForced || task?.isForced === true,
      budget,
      busy,
      isTarget: () => true,
    });
    for (const unit of group) {
      const shown = render(unit.name, departure, isRunning(model, unit.name, machine));
      const rebootRefusal =
        departure.type === 'stays' && !isForced ? whole.rebootRefusal(unit, machine) : null;
      found.set(unit.name, rebootRefusal === null ? shown : { ...shown, rebootRefusal });
    }
  }
  return sorted(found);
}

function sorted(found: ReadonlyMap<string, UnitDeparture>): readonly UnitDeparture[] {
  return [...found.values()].sort((a, b) => (a.unit < b.unit ? -1 : 1));
}

function render(unit: string, departure: Departure, isUp: boolean): UnitDeparture {
  if (departure.type !== 'goes') {
    return { unit, type: departure.type, to: null, order: null, reason: departure.reason };
  }
  const { order, to } = departure;
  const reason = order === 'stop-first' && isUp ? 'it is down while it moves' : null;
  return { unit, type: 'goes', to: to.id, order, reason };
}

/** See `Explainer.move`. The model is changed. */
export function explainMove(
  model: Model,
  name: string,
  machine: string,
): ReturnType<Explainer['move']> {
  const { snapshot, hosts } = model;
  const assignments = snapshot.assignments.get(name);
  const stored = [...(assignments?.values() ?? [])].find(isHolder);
  const from = stored && hosts.get(stored.machine);
  const unit = from?.placed.get(name);
  if (from === undefined || unit === undefined) return 'it is on no machine that is present';
  if (from.rank < 0) return `musterd was stopped on its machine ${from.id}`;
  if (!hosts.has(machine)) return `machine ${machine} is not present`;
  const group = groupOf(model, unit, from);
  // Data are left behind only for a user who names a sticky unit, not one of its followers.
  const asked = unit.requirements.isSticky
    ? withUserMove(model, { units: group.map((each) => each.name), from: from.id, to: machine })
    : model;
  const departure = depart(asked, group, from, {
    isForced: false,
    // A user who names the unit may stop it.
    budget: { refusal: () => null, spend: () => undefined },
    busy: movingUnits(model),
    isTarget: (id) => id === machine,
  });
  if (departure.type !== 'goes') return departure.reason;
  const units = departure.group.map((each) => each.name);
  return {
    units,
    from: from.id,
    to: machine,
    order: departure.order,
    ...startOfMove(model, { units, from: from.id }),
  };
}

function withUserMove(model: Model, route: Pick<RequestedMove, 'units' | 'from' | 'to'>): Model {
  const asker = { type: 'user' as const, by: '' };
  const move: RequestedMove = {
    ...route,
    asker,
    order: 'stop-first',
    reason: '',
    revisions: [],
    failedOn: [],
  };
  return { ...model, snapshot: { ...model.snapshot, moves: { moves: [move], modRevision: 0 } } };
}

function movingUnits({ snapshot: { rebalance, moves } }: Model): ReadonlySet<string> {
  const all = [...(rebalance?.moves ?? []), ...movesUnderWay(moves)];
  return new Set(all.flatMap(({ units }) => units));
}

/** Units are explained one by one, so that none has to wait for another one of them. */
function unspent(budget: DownBudget): Pick<DownBudget, 'refusal' | 'spend'> {
  return { refusal: (unit) => budget.refusal(unit), spend: () => undefined };
}

/** See `Explainer.turns`. The model is changed. */
export function explainTurns(
  model: Model,
  names: readonly string[],
): ReturnType<Explainer['turns']> {
  const budget = unspent(new DownBudget(model, new Set()));
  const reasons = new Map<string, string>();
  for (const name of names) {
    const unit = model.pending.get(name);
    if (unit === undefined) continue;
    const refusal = unit.requirements.isGlobal ? null : budget.refusal(unit);
    const isHeld = unit.requirements.availability.maxUnavailable.amount === 0;
    if (!isHeld) {
      const others = refusal === null ? '' : `: ${refusal.reason}`;
      reasons.set(name, `it waits for its turn${others}`);
      continue;
    }
    const why = unit.requirements.isGlobal ? 'it is global' : noOtherPlace(model, name, budget);
    const remedy = why === null ? '' : `, and ${why}; a restart without --rolling stops it`;
    reasons.set(name, `MaxUnavailable=0 does not let it be down${remedy}`);
  }
  return reasons;
}

/** Why a unit cannot get its new content on another machine; null: it can. */
function noOtherPlace(
  model: Model,
  name: string,
  budget: Pick<DownBudget, 'refusal' | 'spend'>,
): string | null {
  const { snapshot, hosts } = model;
  const stored = [...(snapshot.assignments.get(name)?.values() ?? [])].find(isHolder);
  const from = stored && hosts.get(stored.machine);
  const unit = model.pending.get(name);
  if (from === undefined || unit === undefined) return null;
  const departure = depart(model, groupOf(model, unit, from), from, {
    isForced: false,
    budget,
    busy: movingUnits(model),
    isTarget: () => true,
  });
  return departure.type === 'stays' || departure.type === 'held' ? departure.reason : null;
}
