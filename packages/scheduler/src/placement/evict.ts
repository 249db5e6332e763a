import type { Unit } from '@muster/core/model/unit';
import { assignmentsOf, evict } from './plan-state.ts';
import type { PlanState } from './plan-state.ts';
import { evictionReason } from '../constraints/filter.ts';
import { isSchedulable, startTermination } from '../hosts/host.ts';
import { isOlder } from '../hosts/unit-spec.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import { checkReplacedUnits } from './preempt.ts';
import type { Model } from '../model/model.ts';
import { relocateIfOutgrown } from './resized.ts';
import { preempt } from './place.ts';

/**
 * Evicts units from present machines on which they may not stay, before any unit is placed. The
 * oldest units are checked first: a unit that has to leave anyway must not evict a younger one.
 */
export function evictUnfitUnits(plan: PlanState, units: readonly Unit[]): void {
  for (const unit of units.toSorted((a, b) => (isOlder(a, b) ? -1 : 1))) {
    const spec = plan.model.specs.get(unit.name);
    if (spec === undefined || plan.model.unreadableUnits.has(unit.name)) continue;
    for (const stored of assignmentsOf(plan, unit.name)) {
      const { machine, role, isLeaving } = stored;
      const host = plan.model.hosts.get(machine);
      if (host === undefined || role !== 'holder' || isLeaving === true) continue;
      // `relocateIfOutgrown` may already have moved the unit together with a `MachineOf=` peer.
      if (!host.placed.has(unit.name)) continue;
      if (unit.desiredState === 'inactive') {
        startTermination(host, unit.name, spec);
        continue;
      }
      if (!isSchedulable(host)) continue;
      const reason = unfitReason(plan.model, spec, host);
      if (reason === null) relocateIfOutgrown(plan, { unit: spec, host }, stored);
      else evict(plan, { unit: spec, host }, reason);
    }
  }
}

/** Evicts failed units whose `Reschedule=` delay is over, so that they try another machine. */
export function evictFailedUnits(plan: PlanState, units: readonly Unit[]): void {
  for (const { name } of units) {
    const move = plan.failing.moves.get(name);
    const unit = plan.model.specs.get(name);
    const host = move && plan.model.hosts.get(move.machine);
    if (move === undefined || unit === undefined || host?.placed.has(name) !== true) continue;
    evict(plan, { unit, host }, move.reason);
  }
}

/** Evicts the units that a placed unit replaces. If they cannot leave, evicts the unit itself. */
export function preemptInPlace(plan: PlanState, { name }: Unit): void {
  const unit = plan.model.specs.get(name);
  if (unit === undefined || unit.replaces.length === 0 || plan.model.unreadableUnits.has(name))
    return;
  for (const { machine } of assignmentsOf(plan, name)) {
    const host = plan.model.hosts.get(machine);
    if (host?.placed.has(name) !== true || !isSchedulable(host)) continue;
    const check = checkReplacedUnits(plan, unit, host);
    if (check.type === 'occupied') preempt(plan, { unit, host }, check.moves, null);
    if (check.type === 'refused') evict(plan, { unit, host }, check.refusal.reason);
  }
}

/** Returns why a unit has to leave, or null. Where musterd is stopped, no agent could stop it. */
export function unfitReason(model: Model, unit: UnitSpec, host: Host): string | null {
  return isSchedulable(host) ? evictionReason(model, unit, host) : null;
}
