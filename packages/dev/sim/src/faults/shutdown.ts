import type { SimMachine } from '../cluster/machine.ts';
import { canTakeOver } from '../checks/can-take.ts';
import type { Revert, Scene } from '../scene.ts';

/** Within this time other machines take over the units of a machine that was shut down. */
const handOverMs = 15_000;
/** Another fault can have consequences for this long. */
const aftermathMs = 90_000;

/** Shuts a machine down gracefully, or soft-reboots it. @returns boots the machine */
export function shutDown(machine: SimMachine, isSoft: boolean, scene: Scene): Revert {
  const { checker, clock } = scene;
  checker.shuttingDown.add(machine.id);
  machine.shutDown({
    isSoft,
    onOff: () => {
      checker.rebooted(machine.id);
      if (!isSoft) clock.after(handOverMs, () => checkHandOver(machine, scene));
    },
  });
  return () => machine.powerOn();
}

/** D1: without another fault, other machines have taken over the units. */
function checkHandOver(machine: SimMachine, scene: Scene): void {
  const { world, machines, checker, faults, clock } = scene;
  if (machine.isPowered || !faults.wasOnlyFault(machine.id, 'shutdown', aftermathMs)) return;
  const others = machines.filter(
    ({ id }) => world.absentSince.get(id) === null && id !== machine.id,
  );
  for (const unit of world.units.keys()) {
    const spec = world.contentOf(unit);
    const assignment = world.assignments.get(`${machine.id}/${unit}`);
    const isNew = (assignment?.changedAt ?? Infinity) > clock.monotonic() - handOverMs;
    if (spec === null || spec.isGlobal || assignment?.role !== 'holder' || isNew) continue;
    const candidate = others.find((other) => canTakeOver(scene, other, spec));
    if (candidate === undefined) continue;
    const seen = `${machine.id} was shut down ${handOverMs} ms ago and still has ${unit}, which ${candidate.id} could take`;
    checker.report('D1', [unit, machine.id], seen);
  }
}
