import { pluralize } from '@muster/core/text/quantities';
import { addUnit, isSchedulable, removeUnit } from '../hosts/host.ts';
import type { Host } from '../hosts/host.ts';
import { describeLoad, loadOf } from '../hosts/load.ts';
import { ReversePreferences } from './reverse-preferences.ts';
import type { Model } from '../model/model.ts';
import type { MoveGroup } from './move-group.ts';
import { candidateHostsFor, unitOrGroupRejection } from '../selection/group-filter.ts';
import { storedFailuresOf } from '../placement/failures.ts';
import {
  bestHost,
  compareIgnoringLoad,
  compareScores,
  isPackingPolicy,
  hostLoadScorer,
  neutralScore,
  scorerFor,
} from '../selection/score.ts';
import type { HostScore, HostScorer } from '../selection/score.ts';

/** The working state of a rebalance. Its hosts are mutated as moves are simulated. */
export interface RebalanceSimulation {
  readonly model: Model;
  readonly reversePreferences: ReversePreferences;
}

interface Improvement {
  readonly to: Host;
  readonly gain: string;
}

export function newRebalanceSimulation(model: Model): RebalanceSimulation {
  return { model, reversePreferences: new ReversePreferences(model) };
}

/** A move must reduce the load by at least 1/20 of the load of the fuller machine. */
const minGainDivisor = 20;
/** Stands for an infinite `HostScore.spread`, so that sums can be compared. */
const infiniteSpread = 1e9;

/**
 * Finds a better machine for a group, or null if none is worth the move. Changes no host. Scores
 * are the same as for new units, but summed over all units. A move that harms others as much as it
 * helps gains nothing, so every rebalance terminates.
 */
export function findBetterHost(
  state: RebalanceSimulation,
  group: MoveGroup,
  from: Host,
): Improvement | null {
  removeGroup(state, group, from);
  const improvement = findBetter(state, group, from);
  addGroup(state, group, from);
  return improvement;
}

/** Whether this particular move is worthwhile, and the new machine can take the group. */
export function isMoveWorthwhile(
  state: RebalanceSimulation,
  group: MoveGroup,
  { from, to }: MovePath,
): boolean {
  removeGroup(state, group, from);
  const { of } = groupScorer(state, group);
  const isWorth = isWorthwhile(state, group, { here: of(from), there: of(to) });
  const isTaken = isWorth && isSchedulable(to) && mayTake(state.model, group, to);
  addGroup(state, group, from);
  return isTaken;
}

interface MovePath {
  readonly from: Host;
  readonly to: Host;
}

export function simulateMove(state: RebalanceSimulation, group: MoveGroup, path: MovePath): void {
  removeGroup(state, group, path.from);
  addGroup(state, group, path.to);
}

/** Whether one of these units has placement preferences, or is the subject of another unit's. */
export function hasPreferences(state: RebalanceSimulation, group: MoveGroup): boolean {
  return group.some(
    (unit) => unit.requirements.preferences !== null || state.reversePreferences.hasAny(unit),
  );
}

function removeGroup(state: RebalanceSimulation, group: MoveGroup, host: Host): void {
  for (const unit of group) {
    removeUnit(host, unit.name);
    state.reversePreferences.countUnit(host, unit, -1);
  }
}

function addGroup(state: RebalanceSimulation, group: MoveGroup, host: Host): void {
  for (const unit of group) {
    addUnit(host, unit);
    state.reversePreferences.countUnit(host, unit, 1);
  }
}

function findBetter(state: RebalanceSimulation, group: MoveGroup, from: Host): Improvement | null {
  const { model } = state;
  const scorer = groupScorer(state, group);
  const here = scorer.of(from);
  // Fast path: most units are already on the best machine.
  if (compareIgnoringLoad(scorer.optimum, here) >= 0 && !isLighterElsewhere(state, group, here)) {
    return null;
  }
  const isImprovement = (host: Host): boolean =>
    host !== from && isWorthwhile(state, group, { here, there: scorer.of(host) });
  const isEligible = (host: Host): boolean => isImprovement(host) && mayTake(model, group, host);
  const to = bestHost([candidateHostsFor(model, group)], scorer, isEligible);
  if (to === null) return null;
  return { to, gain: gainReason(state, group, { here, there: scorer.of(to) }) };
}

/** Whether some machine is so much less loaded that a full search is worthwhile. */
function isLighterElsewhere(
  state: RebalanceSimulation,
  group: MoveGroup,
  here: HostScore,
): boolean {
  const { model } = state;
  const [lightest] = candidateHostsFor(model, group);
  if (lightest === undefined) return false;
  if (hostLoadScorer(model.snapshot)(lightest) >= here.load) return false;
  const before = loadWith(state, group, here.host);
  return isPackingPolicy(model.snapshot) || isClearlyLess(before, lightest);
}

function mayTake(model: Model, group: MoveGroup, host: Host): boolean {
  const hasFailed = group.some(
    ({ name }) => storedFailuresOf(model, name)?.machines.includes(host.id) === true,
  );
  return !hasFailed && unitOrGroupRejection(model, group, host) === null;
}

/**
 * Scores a host for the whole group, including other units' preferences about its members. The host
 * must not have any unit of the group.
 */
function groupScorer(state: RebalanceSimulation, group: MoveGroup): HostScorer {
  const { model, reversePreferences } = state;
  const scorers = group.map((unit) => ({ unit, scorer: scorerFor(model, { unit }) }));
  const last = group.at(-1);
  const costOn = (host: Host): HostScorer['optimum'] => {
    const costs = scorers.map(({ unit, scorer }) => {
      const cost = together(scorer.of(host), reversePreferences.cost(unit, host));
      // Place the unit for now, so that the scores of the remaining members take it into account.
      if (unit !== last) addGroup(state, [unit], host);
      return cost;
    });
    for (const unit of group) if (unit !== last) removeGroup(state, [unit], host);
    return sum(costs);
  };
  const load = hostLoadScorer(model.snapshot);
  const of = (host: Host): HostScore => ({ ...costOn(host), host, load: load(host) });
  return {
    of,
    isBetter: (host, than) => compareScores(of(host), than) < 0,
    optimum: sum(
      scorers.map(({ unit, scorer }) => together(scorer.optimum, reversePreferences.minCost(unit))),
    ),
  };
}

type Costs = Pick<HostScore, 'fault' | 'podman' | 'preference' | 'avoidedUnits' | 'spread'>;

function sum(costs: readonly Costs[]): HostScorer['optimum'] {
  const total = { ...neutralScore };
  for (const { fault, podman, preference, avoidedUnits, spread } of costs) {
    total.fault += fault;
    total.podman += podman;
    total.preference += preference;
    total.avoidedUnits += avoidedUnits;
    total.spread += spread;
  }
  // `followers` is 0, because units tied by `MachineOf=` are in the group and move along.
  return total;
}

function together(own: Costs, others: ReturnType<ReversePreferences['cost']>): Costs {
  return {
    ...own,
    avoidedUnits: own.avoidedUnits + others.avoidedUnits,
    spread: Math.min(own.spread, infiniteSpread) + others.spread,
  };
}

interface Scores {
  readonly here: HostScore;
  readonly there: HostScore;
}

/** The smallest gain in `loadOf` that is worth a move: one unit, with a margin for rounding. */
const minGain = 1 - 1e-6;

function isWorthwhile(
  state: RebalanceSimulation,
  group: MoveGroup,
  { here, there }: Scores,
): boolean {
  const order = compareIgnoringLoad(there, here);
  if (order !== 0 || there.load >= here.load) return order < 0;
  const before = loadWith(state, group, here.host);
  const after = loadWith(state, group, there.host);
  if (isPackingPolicy(state.model.snapshot)) return after - before >= minGain;
  // On a smaller machine, the same units are a larger load.
  return before - after >= minGain && isClearlyLess(before, there.host);
}

/** Whether the host's load is lower than `load` by the margin that justifies a move. */
function isClearlyLess(load: number, host: Host): boolean {
  return (load - loadOf(host)) * minGainDivisor >= load;
}

/** Returns the load that a host would have with these units added. */
function loadWith(state: RebalanceSimulation, group: MoveGroup, host: Host): number {
  addGroup(state, group, host);
  const load = loadOf(host);
  removeGroup(state, group, host);
  return load;
}

/** Tells users why the new machine is better. */
function gainReason(state: RebalanceSimulation, group: MoveGroup, { here, there }: Scores): string {
  if (there.fault !== here.fault) return 'a disk is full or read-only there, or the tunnel fails';
  if (there.podman !== here.podman) return 'podman is too old there';
  if (there.preference !== here.preference) {
    return `preferences that are not met: ${here.preference} there, ${there.preference} here`;
  }
  if (there.avoidedUnits !== here.avoidedUnits) {
    return `units to be kept apart: ${here.avoidedUnits} there, ${there.avoidedUnits} here`;
  }
  for (const unit of group) {
    const key = unit.requirements.preferences?.spread?.key;
    const { of } = scorerFor(state.model, { unit });
    const [was, is] = [of(here.host).spread, of(there.host).spread];
    if (key === undefined || was === is) continue;
    return `others with the same ${key}: ${was === Infinity ? 'nobody knows' : was} there, ${is} here`;
  }
  if (there.spread !== here.spread) return 'units that are spread with it are spread better';
  return `${describeLoadWith(state, group, here.host)} there, ${describeLoadWith(state, group, there.host)} here`;
}

/** Describes the load that a host would have with these units added. */
function describeLoadWith(state: RebalanceSimulation, group: MoveGroup, host: Host): string {
  addGroup(state, group, host);
  const fill = describeLoad(host) ?? pluralize(host.placed.size, 'unit');
  removeGroup(state, group, host);
  return fill;
}
