import type { SimMachine } from '../cluster/machine.ts';
import type { Operation } from '../plan.ts';
import type { Random } from '../random.ts';
import type { Revert, Scene } from '../scene.ts';

/** How often a user later asks muster to revert what was done without muster. */
const revertProbability = 0.8;

/**
 * Stops a unit without muster: with systemctl, or because its process exits with status 0.
 * @returns ends the fault: a user may ask muster to start the unit
 */
export function stopByHand(random: Random, machine: SimMachine, scene: Scene): Revert {
  const { checker } = scene;
  const up = [...(checker.up.get(machine.id)?.keys() ?? [])].sort();
  const active = up.filter((unit) => checker.isActive(machine.id, unit));
  if (active.length === 0) return () => undefined;
  const unit = random.pick(active);
  if (random.chance(0.3)) machine.systemd.exit(unit);
  else machine.systemd.stopByHost(unit);
  return thenRequest(random, scene, { type: 'start', unit });
}

/**
 * Starts a loaded unit without muster, as a timer, a socket or systemctl does.
 * @returns ends the fault: a user may ask muster to stop the unit
 */
export function startByHand(random: Random, machine: SimMachine, scene: Scene): Revert {
  const { world, checker, clock } = scene;
  const idle = [...world.assignments].flatMap(([key, assignment]) => {
    const unit = key.slice(machine.id.length + 1);
    const isHere = key.startsWith(`${machine.id}/`) && checker.upSince(machine.id, unit) === null;
    const isLoaded = assignment.desiredState === 'loaded' && assignment.role === 'holder';
    return isHere && isLoaded && !assignment.isLeaving && !world.isLeaseBound(unit) ? [unit] : [];
  });
  if (idle.length === 0) return () => undefined;
  const unit = random.pick(idle.sort());
  checker.startedByHost.set(`${machine.id}/${unit}`, clock.monotonic());
  // The start fails if the machine does not have the unit file.
  machine.systemd.startByHost(unit).catch(() => undefined);
  return thenRequest(random, scene, { type: 'stop', unit });
}

function thenRequest(
  random: Random,
  { request, machines, clock }: Scene,
  operation: Pick<Operation, 'type' | 'unit'>,
): Revert {
  const via = random.below(machines.length);
  if (!random.chance(revertProbability)) return () => undefined;
  const more = { desiredState: 'launched', version: 0, machine: 0 } as const;
  return () => request({ ...operation, ...more, at: clock.monotonic(), via });
}
