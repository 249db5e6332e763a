import { movesUnderWay } from '@muster/core/model/move';
import type { RebalancePlan } from '@muster/core/model/move';
import {
  newRebalanceSimulation,
  findBetterHost,
  hasPreferences,
  simulateMove,
} from './better-host.ts';
import type { RebalanceSimulation } from './better-host.ts';
import { forecastBudget } from './disruption-budget.ts';
import type { DisruptionBudget } from './disruption-budget.ts';
import { staleProxyRoutesReason } from './ingress-machines.ts';
import type { Host } from '../hosts/host.ts';
import type { Model } from '../model/model.ts';
import { mayRebalanceNow, moveGroupsOn, moveOrderFor, rebalanceGroupOf } from './move-group.ts';
import type { MoveGroup } from './move-group.ts';
import { hostLoadScorer } from '../selection/score.ts';

type BetterMove = RebalancePlan['moves'][number];

/**
 * Lists all moves of a complete rebalance, in order. The same model gives the same moves, and after
 * them no further move is worthwhile. The hosts of the model are mutated.
 */
export function planRebalance(model: Model): RebalancePlan {
  const obstacle = rebalanceBlocker(model);
  return { obstacle, moves: obstacle === null ? [...findRebalanceMoves(model)] : [] };
}

/** Returns why no rebalance may move units now, or null if it may. */
export function rebalanceBlocker(model: Model): string | null {
  const { snapshot, absent } = model;
  for (const { machine, task } of snapshot.maintenance.values()) {
    if (task?.type === 'reboot') return `machine ${machine} is being rebooted`;
    if (task?.state === 'draining') return `machine ${machine} is being drained`;
    if (task?.state === 'drained') return `machine ${machine} is drained, and has to be uncordoned`;
  }
  for (const { canary } of snapshot.packageUpdates.values())
    if (canary?.soak !== undefined) return `machine ${canary.machine} soaks new packages`;
  if (movesUnderWay(snapshot.moves).length > 0) return 'units are moved for other reasons';
  if (snapshot.brake?.isOn === true) return 'failover is paused, as many machines are down';
  const [first, ...others] = [...absent].sort();
  if (first === undefined) return staleProxyRoutesReason(model);
  const more = others.length === 0 ? '' : ` (and ${others.length} more)`;
  return `machine ${first} is down${more}`;
}

/** Yields the moves of a rebalance, and applies each to the model before finding the next. */
export function* findRebalanceMoves(model: Model): Generator<BetterMove> {
  const state = newRebalanceSimulation(model);
  // Units with preferences come first, because their moves may also balance the load.
  yield* sweep(state, hasPreferences);
  for (let isOver = false; !isOver;) {
    isOver = true;
    for (const found of sweep(state, () => true)) {
      isOver = false;
      yield found;
    }
  }
}

/** Tries to move each unit once, always taking the next one from the most loaded machine. */
function* sweep(
  state: RebalanceSimulation,
  isWanted: (state: RebalanceSimulation, group: MoveGroup) => boolean,
): Generator<BetterMove> {
  const { model } = state;
  // Units stay on a cordoned machine, because they could not come back.
  const open = model.schedulable.filter(({ maintenance }) => maintenance === null);
  const budget = forecastBudget(model);
  const groups = new Map(open.map((host) => [host, movableGroups(model, host, budget)]));
  const loadOf = hostLoadScorer(model.snapshot);
  for (let from = mostLoaded(groups.keys(), loadOf); from !== null;) {
    const next = groups.get(from)?.next();
    if (next === undefined || next.done === true) {
      groups.delete(from);
      from = mostLoaded(groups.keys(), loadOf);
      continue;
    }
    const group = next.value;
    const better = isWanted(state, group) ? findBetterHost(state, group, from) : null;
    if (better === null) continue;
    const { to, gain } = better;
    simulateMove(state, group, { from, to });
    const units = group.map(({ name }) => name);
    const reason = `rebalance: ${gain}`;
    yield { units, from: from.id, to: to.id, order: moveOrderFor(group), reason, gain };
    from = mostLoaded(groups.keys(), loadOf);
  }
}

/** Yields the host's movable groups. Those that can move without downtime come first. */
function* movableGroups(model: Model, host: Host, budget: DisruptionBudget): Generator<MoveGroup> {
  yield* moveGroupsOn(host, (unit) => {
    const group = rebalanceGroupOf(model, unit, host);
    return group !== null && mayRebalanceNow(model, group, budget) ? group : null;
  });
}

function mostLoaded(hosts: Iterable<Host>, loadOf: (host: Host) => number): Host | null {
  let found: Host | null = null;
  for (const host of hosts) {
    if (found === null || loadOf(host) > loadOf(found)) found = host;
  }
  return found;
}
