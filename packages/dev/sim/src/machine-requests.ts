import { beginRebalance } from '@muster/control/cluster/write-rebalance';
import { requestUnitMove } from '@muster/control/machines/move-unit';
import { stickyPinsOnMachine } from '@muster/control/machines/pins';
import { forgetMachine } from '@muster/control/machines/write-losses';
import { writeCordon, requestDrain } from '@muster/control/machines/write-maintenance';
import { requestReboot } from '@muster/control/updates/write-reboot';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { Clock } from '@muster/core/runtime/clock';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import type { Operation } from './plan.ts';

/** Requests about machines, and for moves of units. */
const kinds = [
  'drain',
  'forced-drain',
  'cordon',
  'uncordon',
  'move',
  'rebalance',
  'forget',
  'reboot',
] as const;
export type MachineRequest = (typeof kinds)[number];

export function isMachineRequest(type: Operation['type']): type is MachineRequest {
  return kinds.some((kind) => kind === type);
}

/** Makes a request as the API does. @returns its result */
export async function requestForMachine(
  type: MachineRequest,
  { units, clock }: { readonly units: UnitRegistry; readonly clock: Clock },
  { unit, machine }: { readonly unit: string; readonly machine: string },
): Promise<string> {
  const writer = { units, clock, origin: { by: 'client' }, signal: new AbortController().signal };
  switch (type) {
    case 'drain':
    case 'forced-drain':
      return (await requestDrain(writer, machine, { force: type === 'forced-drain' })).result;
    case 'cordon':
      await writeCordon(writer, machine, {});
      return 'cordoned';
    case 'uncordon':
      await writeCordon(writer, machine, null);
      return 'uncordoned';
    case 'move':
      return (
        await requestUnitMove({ ...writer, explainer: createExplainer() }, unit, machine, {
          leaveData: true,
        })
      ).result;
    case 'reboot':
      return (await requestReboot(writer, machine, {})).result;
    case 'forget':
      return forgetWithData(writer, machine);
    case 'rebalance':
      return (await beginRebalance({ ...writer, explainer: createExplainer() }, { atOnce: 3 }))
        .result;
  }
}

/** These machines have no disks, so removing the pins stands in for `data restore --empty`. */
async function forgetWithData(writer: Parameters<typeof forgetMachine>[0], machine: string) {
  const { result } = await forgetMachine(writer, machine, { dropsPins: true });
  const snapshot = (await writer.units.cluster()).snapshot();
  const writes = stickyPinsOnMachine(snapshot, machine).map(({ unit, modRevision }) => {
    return { unit, pin: null, expect: modRevision };
  });
  if (writes.length > 0 && !snapshot.machines.has(machine)) await writer.units.writePins(writes);
  return result;
}
