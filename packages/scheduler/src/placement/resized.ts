import type { Assignment } from '@muster/core/model/assignment';
import { resourceNeedOnMachine } from '@muster/core/options/capacity';
import type { UnitResources } from '@muster/core/options/resources';
import { evict } from './plan-state.ts';
import type { PlanState, UnitOnHost } from './plan-state.ts';
import { isOlder } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import { findEvictionTargets } from './preempt.ts';
import { readResourceConsumer } from '../hosts/previous-content.ts';
import { isUpWithPort } from '../constraints/ports.ts';
import { relocate } from './place.ts';
import {
  describePortConflict,
  findPortConflict,
  hasPort,
  resourceShortage,
} from '../hosts/host-resources.ts';

/** A placed unit with a changed file. */
interface Resized extends UnitOnHost {
  /** The resources of its previous file. */
  readonly before: UnitResources | null;
}

/**
 * Moves a unit whose changed file needs more than its machine has left, if another machine has
 * enough. Otherwise the unit stays, which is better than not running. If it needs a port that
 * another unit there has, it leaves in any case, because it could not run there.
 */
export function relocateIfOutgrown(plan: PlanState, placed: UnitOnHost, stored: Assignment): void {
  const { unit, host } = placed;
  const { resources } = unit.requirements;
  if (resources === null || !isChangedOn(plan, unit.name, host)) return;
  const before = resourcesBefore(plan, stored);
  if (before === undefined) return;
  const portConflict = newPortConflict(plan, { unit, host, before });
  const reason = portConflict ?? growthShortage(plan, { unit, host, before });
  if (reason === null) return;
  const moves = findEvictionTargets(plan, unit, host);
  if (moves === null) {
    if (portConflict !== null) evict(plan, placed, reason);
    return;
  }
  for (const move of moves) {
    relocate(plan, move, host, move.unit === unit ? reason : `follows ${unit.name}`);
  }
}

/**
 * Returns a conflict over a port that the unit's new file adds, or null. If several units add a
 * port at once, the oldest gets it. A unit that had the port before, or runs with it, keeps it.
 */
function newPortConflict(plan: PlanState, { unit, host, before }: Resized): string | null {
  const { resources } = unit.requirements;
  if (resources === null) return null;
  const ports = resources.ports.filter((port) => !hasPort(before, port));
  const counts = (name: string): boolean => {
    const other = host.placed.get(name);
    if (other === undefined || isOlder(other, unit)) return true;
    const stored = plan.model.snapshot.assignments.get(name)?.get(host.id);
    const theirs = stored === undefined ? null : resourcesBefore(plan, stored);
    return ports.some(
      (claim) =>
        hasPort(theirs ?? null, claim) || isUpWithPort(plan.model, host, { name, claim }) === true,
    );
  };
  const needed = { name: unit.name, requirements: { resources: { ...resources, ports } } };
  const taken = findPortConflict(host.hostResources, needed, { counts });
  return taken && describePortConflict(taken.claim, taken.by, !host.placed.has(taken.by));
}

/**
 * Returns why the machine cannot meet the unit's increased needs, or null. If several units grow at
 * once, the oldest are served first.
 */
function growthShortage(plan: PlanState, { unit, host, before }: Resized): string | null {
  const younger = [...host.placed.values()]
    .filter((other) => isOlder(unit, other) && isChangedOn(plan, other.name, host))
    .map(({ name }) => name);
  return shortageAfterGrowth({ unit, host, before }, new Set(younger));
}

/**
 * Checks only the resources of which the unit needs more than before. Null if there is enough.
 * @param without - units whose reservations do not count
 */
export function shortageAfterGrowth(
  { unit, host, before }: Resized,
  without: ReadonlySet<string>,
): string | null {
  const { resources } = unit.requirements;
  if (resources === null) return null;
  const previousAmount = (kind: string): number => {
    const need = before?.needs.find((each) => each.kind === kind);
    return need === undefined ? 0 : resourceNeedOnMachine(host.hostResources.total, need);
  };
  const needs = resources.needs.filter(
    (need) => resourceNeedOnMachine(host.hostResources.total, need) > previousAmount(need.kind),
  );
  const isSameCpus = resources.allowedCpus?.option === before?.allowedCpus?.option;
  const allowedCpus = isSameCpus ? null : resources.allowedCpus;
  const requirements = { resources: { ...resources, needs, allowedCpus } };
  const needed = { name: unit.name, requirements };
  return resourceShortage(host.hostResources, needed, without)?.reason ?? null;
}

function isChangedOn(plan: PlanState, name: string, host: Host): boolean {
  const stored = plan.model.snapshot.assignments.get(name)?.get(host.id);
  return stored !== undefined && plan.model.specs.get(name)?.hash !== stored.hash;
}

/** Returns the resources of the assigned file version. Undefined if that is no longer stored. */
function resourcesBefore(
  { model }: PlanState,
  { unit, hash }: Assignment,
): UnitResources | null | undefined {
  return readResourceConsumer(unit, model.snapshot.files.get(hash))?.requirements.resources;
}
