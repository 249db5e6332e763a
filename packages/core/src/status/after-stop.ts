import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { isHolder } from '../model/assignment.ts';
import type { ChangeFailure } from '../model/change.ts';
import { waitsForTurn } from '../model/rolling.ts';
import { unitsThatMayBeDown } from '../options/availability.ts';
import { storedFacts } from '../unit-facts/unit-facts.ts';
import { templateOf } from '../unit-file/unit-name.ts';
import { isServing } from './condition.ts';
import { holdingFailure } from './failed-change.ts';

/**
 * Predicts whether stopping the failed instance lets its rolling change continue. That requires a
 * unit without a health check, and a version that is up nowhere never replaces the last good ones.
 * @returns the instances that wait for their turn, sorted, or null if the change stays halted
 */
export function nextAfterStop(snapshot: ClusterSnapshot, failure: ChangeFailure): string[] | null {
  const { units, assignments, states } = snapshot;
  const template = templateOf(failure.unit);
  const { check, availability } = storedFacts(snapshot, failure.unit, failure.hash).requirements;
  if (template === null || check !== null) return null;
  const others = [...units.values()].filter(
    (unit) =>
      unit.name !== failure.unit &&
      unit.desiredState === 'launched' &&
      templateOf(unit.name) === template &&
      holdingFailure(snapshot, unit)?.id === failure.id,
  );
  if (others.length === 0) return null;
  const copies = others.flatMap((unit) =>
    [...(assignments.get(unit.name)?.values() ?? [])].filter(isHolder).map((copy) => ({
      name: unit.name,
      waits: waitsForTurn(unit, copy),
      state: states.get(unit.name)?.get(copy.machine),
    })),
  );
  const up = copies.filter(({ state }) => isServing(state));
  const atOnce = Math.max(1, unitsThatMayBeDown(availability.maxUnavailable, others.length));
  const hasWorked = up.some(({ state }) => state?.hash === failure.hash);
  if (!hasWorked && up.length > 0 && up.length <= atOnce) return null;
  return copies.flatMap(({ name, waits }) => (waits ? name : [])).sort();
}
