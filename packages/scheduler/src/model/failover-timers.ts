import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Model } from './model.ts';
import { unitsFollowedBy } from './stateful-units.ts';

/** Whether neither the unit nor any that it follows by `MachineOf=` is bound to its machine. */
export function canFailOver(
  { specs, affinity }: Pick<Model, 'specs' | 'affinity'>,
  name: string,
): boolean {
  const followed = unitsFollowedBy([name], (unit) => affinity.of(unit));
  return ![name, ...followed].some((unit) => isFixed(specs.get(unit)));
}

function isFixed(spec: UnitSpec | undefined): boolean {
  if (spec === undefined) return false;
  const { isSticky, isGlobal, machineId } = spec.requirements;
  return isSticky || isGlobal || machineId !== null;
}
