import type { Checker } from './checker.ts';
import type { DownUnits } from './down-units.ts';
import type { Violation } from './invariants.ts';
import type { SimMachine } from '../cluster/machine.ts';
import { haveConflict } from '../specs.ts';
import type { Spec } from '../specs.ts';
import type { World } from '../world.ts';

/** Something that is not as requested. */
export type Difference = Pick<Violation, 'invariant' | 'seen' | 'about'>;

export type Machine = Pick<SimMachine, 'id' | 'metadata' | 'systemd' | 'checkpointedUnits'>;

export interface ClusterView {
  readonly world: World;
  readonly checker: Checker;
  readonly downUnits: DownUnits;
  readonly machines: readonly Machine[];
}

/** Returns whether a machine can take the unit, next to the units that it has now. */
export function canTake({ world }: ClusterView, machine: Machine, spec: Spec): boolean {
  if (spec.machineId !== null && spec.machineId !== machine.id) return false;
  if ((world.pins.get(spec.unit) ?? machine.id) !== machine.id) return false;
  if (!hasMetadata(world, machine, spec)) return false;
  const isHere = world.assignments.has(`${machine.id}/${spec.unit}`);
  if (world.moves.closed.has(machine.id) && !isHere) return false;
  const there = contentsOn(world, machine.id);
  const isPeerThere = spec.machineOf === null || there.some(({ unit }) => unit === spec.machineOf);
  const isFree = there.every(
    (other) =>
      other.unit === spec.unit ||
      (!haveConflict(spec, other) && !other.replaces.includes(spec.unit)),
  );
  return isPeerThere && isFree;
}

/** Like `canTake`, for a unit of a machine that is gone. */
export function canTakeOver(view: ClusterView, machine: Machine, spec: Spec): boolean {
  // With `Replaces=`, the replaced unit stays where it is until it has another machine.
  const replaces = spec.replaces.some((unit) =>
    view.world.assignments.has(`${machine.id}/${unit}`),
  );
  return canTake(view, machine, spec) && !replaces;
}

function contentsOn(world: World, machine: string): Spec[] {
  return [...world.assignments].flatMap(([key, assignment]): Spec[] => {
    if (!key.startsWith(`${machine}/`)) return [];
    const spec = world.specOf(key.slice(machine.length + 1), assignment.hash);
    return spec === null ? [] : [spec];
  });
}

function hasMetadata(world: World, machine: Machine, { metadata }: Spec): boolean {
  if (metadata === null) return true;
  const [key = '', value] = metadata.split('=');
  const set = world.settings.get(machine.id)?.[key];
  return (set === undefined ? machine.metadata[key] : set) === value;
}
