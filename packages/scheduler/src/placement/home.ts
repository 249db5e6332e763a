import type { PlacementChange } from '@muster/core';
import { homeOf } from '../constraints/sticky.ts';
import type { DesiredPlacements, PlanState } from './plan-state.ts';

/**
 * Returns the part of a change that concerns `home/<unit>`. A sticky unit gets its home in the
 * transaction that assigns it, and each later change compares that record. A unit that is placed
 * without `Sticky=yes` loses its home, because it may write newer data elsewhere from then on.
 */
export function homeChange(
  { model: { snapshot, specs }, renewing }: PlanState,
  name: string,
  wanted: DesiredPlacements,
): Pick<PlacementChange, 'home' | 'homeRevision'> {
  const unit = renewing.get(name) ?? specs.get(name);
  const stored = snapshot.homes.get(name);
  if (unit === undefined || (stored === undefined && !unit.requirements.isSticky)) return {};
  const homeRevision = stored?.modRevision ?? 0;
  const holder = [...wanted.values()].find(({ role }) => role === 'holder')?.machine;
  if (!unit.requirements.isSticky) return holder === undefined ? {} : { homeRevision, home: null };
  const before = holder === undefined ? undefined : snapshot.assignments.get(name)?.get(holder);
  // An existing assignment must not override a home that a user has moved or forgotten.
  const decides =
    stored === undefined ? snapshot.machines.has(holder ?? '') : before?.role !== 'holder';
  const machine = (decides ? holder : undefined) ?? homeOf(snapshot, unit);
  const hasInherited = holder !== undefined && stored?.inheritedFrom !== undefined;
  if (machine === null || (machine === stored?.machine && !hasInherited)) return { homeRevision };
  const hostname = snapshot.machines.get(machine)?.hostname;
  return { homeRevision, home: { machine, ...(hostname === undefined ? {} : { hostname }) } };
}
