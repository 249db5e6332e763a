import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import type { Glob } from '@muster/core/text/glob';
import { isOlder } from '../hosts/unit-spec.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import { refusalBlaming } from './constraint.ts';
import type { Constraint } from './constraint.ts';

/**
 * Describes a conflict with a unit that is placed on the machine. Null if there is none.
 * @param counts - whether to consider another unit
 */
export function findUnitConflict(
  unit: UnitSpec,
  host: Host,
  counts: (other: UnitSpec) => boolean = () => true,
): PlacementRefusal | null {
  const owner = firstByName(host.withConflicts.keys(), (name) => {
    const other = host.withConflicts.get(name);
    if (other === undefined || name === unit.name) return false;
    return counts(other) && conflictPattern(other, unit) !== undefined;
  });
  if (owner !== undefined) {
    const pattern = conflictPattern(host.withConflicts.get(owner), unit) ?? '';
    return refusalBlaming(owner, `is there and has Conflicts=${pattern}`);
  }
  for (const glob of unit.conflicts) {
    // Only a pattern with wildcards has to be compared with every unit.
    const names = glob.literal === null ? host.placed.keys() : [glob.literal];
    const matching = firstByName(names, (name) => {
      const other = host.placed.get(name);
      return other !== undefined && name !== unit.name && counts(other) && glob.matches(name);
    });
    if (matching !== undefined)
      return refusalBlaming(matching, `is there and matches Conflicts=${glob.pattern}`);
  }
  return null;
}

/** Returns the pattern in the `Conflicts=` of `owner` that matches the unit. */
function conflictPattern(owner: UnitSpec | undefined, { name }: UnitSpec): string | undefined {
  return owner?.conflicts.find((glob) => glob.matches(name))?.pattern;
}

/** Returns the alphabetically first name that passes, so that messages are deterministic. */
export function firstByName(
  names: Iterable<string>,
  passes: (name: string) => boolean,
): string | undefined {
  let first: string | undefined;
  for (const name of names) {
    if ((first === undefined || name < first) && passes(name)) first = name;
  }
  return first;
}

/** Describes a conflict with a unit that is terminating on the machine. Null if there is none. */
function conflictEndingOn(unit: UnitSpec, host: Host): PlacementRefusal | null {
  const owner = firstByName(host.terminatingWithConflicts.keys(), (name) => {
    if (name === unit.name || host.placed.has(name)) return false;
    return conflictPattern(host.terminatingWithConflicts.get(name), unit) !== undefined;
  });
  if (owner !== undefined) {
    const pattern = conflictPattern(host.terminatingWithConflicts.get(owner), unit) ?? '';
    return refusalBlaming(owner, `runs there still and has Conflicts=${pattern}`);
  }
  for (const glob of unit.conflicts) {
    const name = firstByName(terminatingUnitsMatching(host, glob), (each) => each !== unit.name);
    if (name !== undefined)
      return refusalBlaming(name, `runs there still and matches Conflicts=${glob.pattern}`);
  }
  return null;
}

/** Lists the units that match the glob and are terminating on the machine, in no fixed order. */
export function terminatingUnitsMatching(host: Host, glob: Glob): string[] {
  const names = glob.literal === null ? host.terminating.keys() : [glob.literal];
  return [...names].filter(
    (name) => host.terminating.has(name) && !host.placed.has(name) && glob.matches(name),
  );
}

/** `Conflicts=`: of two units that cannot share a machine, the older one stays. */
export const conflictsConstraint: Constraint = {
  reject: (unit, host, { index }) => {
    // Fast path: most machines run no unit with `Conflicts=`.
    const isFree = host.withConflicts.size === 0 && host.terminatingWithConflicts.size === 0;
    if (isFree && unit.conflicts.length === 0) return null;
    // Ask the index first, because naming the conflicting unit scans all units of the machine.
    const isAnyThere = index.conflicts.hasAny(unit, host);
    return (isAnyThere ? findUnitConflict(unit, host) : null) ?? conflictEndingOn(unit, host);
  },
  evict: (unit, host) =>
    findUnitConflict(unit, host, (other) => isOlder(other, unit))?.reason ?? null,
};
