import { canTake } from './can-take.ts';
import type { ClusterView, Difference } from './can-take.ts';
import { mostDown } from '../specs.ts';
import type { Spec } from '../specs.ts';

/** Returns the moves that are not over, and the machines that still take no units. */
export function movesUnderWay({ world }: ClusterView): Difference[] {
  const closed = [...world.moves.closed.keys()].map((machine): Difference => {
    return {
      invariant: 'I6',
      about: [machine],
      seen: `${machine} was uncordoned and still is not`,
    };
  });
  const moves = world.moves.underWay.map(({ units, from, to }): Difference => {
    const seen = `${units.join(' ')} still moves from ${from} to ${to}`;
    return { invariant: 'I6', about: [...units], seen };
  });
  return [...closed, ...moves];
}

/** Returns units that could leave a machine that is still being drained. */
export function undrained(view: ClusterView): Difference[] {
  const { world, checker, downUnits } = view;
  return [...world.moves.closed].flatMap(([machine, drain]) => {
    if (drain?.isDraining !== true) return [];
    return [...world.units.keys()].flatMap((unit): Difference[] => {
      const spec = world.contentOf(unit);
      const here = world.assignments.get(`${machine}/${unit}`);
      // A loaded unit that runs was started by hand. The drain waits until it has ended.
      const isHere = here?.role === 'holder' && here.desiredState === 'launched';
      if (spec === null || !isHere || spec.isGlobal || drain.failed.includes(unit)) return [];
      const isAlone = world.assignmentsOf(unit).length === 1;
      const isUp = checker.isActive(machine, unit) && downUnits.isWell(machine, unit);
      if (!isUp || !isAlone || !isAbleToLeave(view, machine, spec)) {
        return [];
      }
      if (spec.isLeaseBound && !drain.isForced && downUnits.isSpent(unit, spec)) return [];
      const seen = `${machine} is still being drained, and ${unit} could leave it`;
      return [{ invariant: 'I6', about: [unit, machine], seen }];
    });
  });
}

/**
 * Whether another machine could take a unit that runs on this one, without a unit that it replaces
 * there.
 */
function isAbleToLeave(view: ClusterView, machine: string, spec: Spec): boolean {
  return view.machines.some((other) => {
    const replaces = spec.replaces.some((name) =>
      view.world.assignments.has(`${other.id}/${name}`),
    );
    return other.id !== machine && !replaces && canTake(view, other, spec);
  });
}

/**
 * Whether a rolling update may end although this unit has not got its new content: a failure
 * is stored, another unit failed with it, or too many units are down.
 */
export function isRollingHeld(view: ClusterView, spec: Spec): boolean {
  const { world, downUnits } = view;
  const { unit } = spec;
  if (world.units.get(unit)?.isRolling !== true) return false;
  if (world.changes.failuresOf(unit).length > 0) return true;
  const group = downUnits.instancesOf(unit);
  const isDown = (name: string): boolean[] =>
    world.assignmentsOf(name).map(({ machine }) => !downUnits.isWell(machine, name));
  const hasFailed = spec.isGlobal
    ? isDown(unit).includes(true)
    : group.some((name) => name !== unit && !isDown(name).includes(false));
  if (hasFailed || world.moves.hasGivenUp(group)) return true;
  const { size } = downUnits.groupOf(unit);
  if (mostDown(spec, size) > 0) return downUnits.isSpent(unit, spec);
  const [holder] = world.assignmentsOf(unit);
  return spec.isGlobal || spec.isLeaseBound || !isAbleToLeave(view, holder?.machine ?? '', spec);
}
