import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import { terminatingUnitsMatching } from '../constraints/conflicts.ts';
import { refusalBlaming } from '../constraints/constraint.ts';
import { addUnit, removeUnit } from '../hosts/host.ts';
import { describeMissingResource } from '../constraints/resources.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import type { PlanState, UnitOnHost } from './plan-state.ts';
import { candidateHostsFor, groupRejectionReason } from '../selection/group-filter.ts';
import { bestHost, rolloutPlannedMachine, scorerFor } from '../selection/score.ts';

/** A unit that has to leave its machine, and the machine that can take it. */
export interface EvictionMove {
  readonly unit: UnitSpec;
  readonly to: Host;
}

/**
 * Whether a machine has room for a unit with `Replaces=`:
 * - `free`: it has room now.
 * - `pending`: it will when these units have stopped. Some may have been placed there only just
 *   now, and cannot be evicted before they have reported a state.
 * - `occupied`: these units have to be evicted first.
 */
export type PreemptionOutlook =
  | { readonly type: 'free' }
  | { readonly type: 'pending'; readonly units: readonly string[] }
  | { readonly type: 'occupied'; readonly moves: readonly EvictionMove[] };

/** The result is `refused` if a replaced unit cannot leave, or if resources are lacking. */
type PreemptionCheck =
  PreemptionOutlook | { readonly type: 'refused'; readonly refusal: PlacementRefusal };

/** Checks preemption on a machine that meets all other constraints. Changes nothing. */
export function checkPreemption(plan: PlanState, unit: UnitSpec, host: Host): PreemptionCheck {
  const ending = endingOn(plan, unit, host);
  if ('reason' in ending) return { type: 'refused', refusal: ending };
  const check = checkReplacedUnits(plan, unit, host);
  if (check.type === 'refused') return check;
  const evicted = check.type === 'occupied' ? check.moves.map((move) => move.unit.name) : [];
  const arriving = check.type === 'pending' ? check.units : [];
  const ignored = new Set([...ending, ...evicted, ...arriving]);
  const missing = describeMissingResource(unit, host, ignored);
  if (missing !== null) return { type: 'refused', refusal: missing };
  return check.type === 'free' && ending.length > 0 ? { type: 'pending', units: ending } : check;
}

/** Like `checkPreemption`, but ignores terminating units and resources. */
export function checkReplacedUnits(plan: PlanState, unit: UnitSpec, host: Host): PreemptionCheck {
  const { replacements, snapshot } = plan.model;
  const replaced = [...host.placed.values()].filter(
    ({ name }) => !host.incoming.has(name) && replacements.patternFor(unit, name) !== null,
  );
  const [first] = replaced.sort(byName);
  if (first === undefined) return { type: 'free' };
  const leaving = withFollowers(plan, replaced, host);
  const moves = immovableReason(plan, unit, leaving) ?? tryMoves(plan, { unit, host }, leaving);
  if (typeof moves === 'string') {
    const pattern = replacements.patternFor(unit, first.name) ?? '';
    const what = `is there, matches Replaces=${pattern}, and ${moves}`;
    return { type: 'refused', refusal: refusalBlaming(first.name, what) };
  }
  // Until a unit has reported a state, the leader could not tell when it has stopped.
  const arriving = leaving.filter(({ name }) => snapshot.states.get(name)?.has(host.id) !== true);
  if (arriving.length === 0) return { type: 'occupied', moves };
  return { type: 'pending', units: arriving.map(({ name }) => name) };
}

/** Lists the replaced units that are terminating on the host. Refuses if one may run for long. */
function endingOn(plan: PlanState, unit: UnitSpec, host: Host): string[] | PlacementRefusal {
  const { replacements, snapshot, unreadableUnits } = plan.model;
  const ending = new Set<string>();
  for (const glob of unit.replaces) {
    // Sorted, so that users see the same reason each time.
    for (const name of terminatingUnitsMatching(host, glob).sort()) {
      if (replacements.patternFor(unit, name) === null) continue;
      if (unreadableUnits.has(name)) {
        const what = `is there, matches Replaces=${glob.pattern}, and cannot be read`;
        return refusalBlaming(name, what);
      }
      if (snapshot.assignments.get(name)?.get(host.id)?.role === 'released') {
        const what = `runs there until it runs elsewhere, and matches Replaces=${glob.pattern}`;
        return refusalBlaming(name, what);
      }
      ending.add(name);
    }
  }
  return [...ending].sort();
}

/** Returns these units and all units on the host that depend on them through `MachineOf=`. */
function withFollowers({ model }: PlanState, units: readonly UnitSpec[], host: Host): UnitSpec[] {
  const leaving = new Map(units.map((unit) => [unit.name, unit]));
  for (let before = 0; before < leaving.size;) {
    before = leaving.size;
    for (const other of host.placed.values()) {
      const follows = model.affinity.of(other.name).some((peer) => leaving.has(peer));
      if (follows && !host.incoming.has(other.name)) leaving.set(other.name, other);
    }
  }
  return [...leaving.values()].sort(byName);
}

/** Returns why one of the units cannot be moved, as the end of a sentence, or else null. */
function immovableReason(plan: PlanState, unit: UnitSpec, leaving: UnitSpec[]): string | null {
  for (const { name, requirements } of leaving) {
    if (requirements.isGlobal) return `${name} is global`;
    if (name === unit.name || plan.model.affinity.of(unit.name).includes(name)) {
      return `${name} follows it`;
    }
    if (plan.decided.has(name)) return `${name} is placed first`;
  }
  return null;
}

/**
 * Tries to fit the unit here and the others elsewhere. On failure, returns the end of a sentence.
 */
function tryMoves(
  plan: PlanState,
  { unit, host }: UnitOnHost,
  leaving: UnitSpec[],
): EvictionMove[] | string {
  const wasThere = host.placed.has(unit.name);
  for (const { name } of leaving) removeUnit(host, name);
  addUnit(host, unit);
  const moves = tryElsewhere(plan, leaving, host);
  if (!wasThere) removeUnit(host, unit.name);
  for (const other of leaving) addUnit(host, other);
  return Array.isArray(moves) ? moves : `${moves.stuck.name} has no other machine`;
}

/**
 * Finds other machines for a unit and the units that depend on it, without further evictions.
 * Returns null unless all of them can move. Changes nothing.
 */
export function findEvictionTargets(
  plan: PlanState,
  unit: UnitSpec,
  host: Host,
): EvictionMove[] | null {
  const leaving = withFollowers(plan, [unit], host);
  if (leaving.some(({ name, requirements }) => requirements.isGlobal || plan.decided.has(name))) {
    return null;
  }
  for (const { name } of leaving) removeUnit(host, name);
  const moves = tryElsewhere(plan, leaving, host);
  for (const other of leaving) addUnit(host, other);
  return Array.isArray(moves) ? moves : null;
}

function tryElsewhere(
  plan: PlanState,
  leaving: readonly UnitSpec[],
  from: Host,
): EvictionMove[] | { readonly stuck: UnitSpec } {
  return plan.model.index.tentatively(() => {
    const moves: EvictionMove[] = [];
    for (const group of groupsOf(plan, leaving)) {
      const to = hostFor(plan, group, from);
      for (const unit of group) {
        if (to === null) return { stuck: unit };
        moves.push({ unit, to });
        // A unit that was global until now may already be there.
        if (!to.placed.has(unit.name)) addUnit(to, unit);
      }
    }
    return moves;
  });
}

/** Groups the units that have to move to the same machine because of `MachineOf=`. */
function groupsOf(plan: PlanState, units: readonly UnitSpec[]): UnitSpec[][] {
  const groups: UnitSpec[][] = [];
  for (const unit of units) {
    const tied = groups.filter((group) => group.some((other) => areTied(plan, unit, other)));
    const merged = [...tied.flat(), unit].sort(byName);
    groups.splice(0, groups.length, ...groups.filter((g) => !tied.includes(g)), merged);
  }
  return groups;
}

function areTied({ model: { affinity } }: PlanState, a: UnitSpec, b: UnitSpec): boolean {
  return affinity.of(a.name).includes(b.name) || affinity.of(b.name).includes(a.name);
}

/** Returns the best other machine that takes the whole group without evictions. */
function hostFor(plan: PlanState, group: readonly UnitSpec[], from: Host): Host | null {
  const [unit] = group;
  if (unit === undefined) return null;
  return bestHost(
    [candidateHostsFor(plan.model, group)],
    scorerFor(plan.model, { unit, planned: rolloutPlannedMachine(plan.model.snapshot, unit.name) }),
    (host) => host !== from && groupRejectionReason(plan.model, group, host) === null,
  );
}

function byName(a: UnitSpec, b: UnitSpec): number {
  return a.name < b.name ? -1 : 1;
}
