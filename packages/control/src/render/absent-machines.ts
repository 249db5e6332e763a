import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isHolder } from '@muster/core/model/assignment';
import type { AbsentMachineBody, BrakeBody } from '@muster/protocol/bodies';
import { pickDefined } from '@muster/protocol/schemas/transition';

/** Returns the absent machines that have assignments or a `loss` record, sorted by id. */
export function renderAbsentMachines(snapshot: ClusterSnapshot): AbsentMachineBody[] {
  const { assignments, losses, brake } = snapshot;
  const held = new Map([...losses.keys()].map((machine) => [machine, 0]));
  for (const byMachine of assignments.values()) {
    for (const copy of byMachine.values())
      held.set(copy.machine, (held.get(copy.machine) ?? 0) + (isHolder(copy) ? 1 : 0));
  }
  return [...held]
    .filter(([id]) => isMachineAbsent(snapshot, id))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([id, units]) => {
      const loss = losses.get(id) ?? null;
      const isHeldBack = brake?.isOn === true && brake.machines.includes(id) && loss === null;
      return {
        id,
        units,
        isHeldBack,
        loss: loss && pickDefined(loss, ['isForgotten', 'hasShutDown', 'origin']),
      };
    });
}

/**
 * Like `renderAbsentMachines`, with host names. Do not use it for `/v1/machines`, because
 * `list-machines`, also that of 0.7.0, takes each row that has a `hostname` for a present machine.
 */
export function renderAbsentWithHostnames(snapshot: ClusterSnapshot): AbsentMachineBody[] {
  return renderAbsentMachines(snapshot).map((each) => ({
    ...each,
    hostname: lastHostname(snapshot, each.id),
  }));
}

function lastHostname({ hostnames, maintenance }: ClusterSnapshot, id: string): string | null {
  const task = maintenance.get(id)?.task;
  return hostnames?.get(id) ?? (task?.type === 'reboot' ? task.hostname : null) ?? null;
}

export function renderBrake({ brake }: ClusterSnapshot): BrakeBody {
  if (brake === null) return { isOn: false, reason: null, since: null };
  return { isOn: brake.isOn, reason: brake.reason, since: brake.at };
}

/** A machine whose presence record cannot be parsed counts as present. */
export function isMachineAbsent({ machines, corrupt }: ClusterSnapshot, id: string): boolean {
  return !machines.has(id) && !corrupt.some(({ key }) => key.endsWith(`/machine/${id}`));
}

/** Returns the names of the units that are assigned to the machine, sorted. */
export function unitsAssignedTo({ assignments }: ClusterSnapshot, machine: string): string[] {
  const names = [...assignments].filter(([, byMachine]) => byMachine.has(machine));
  return names.map(([name]) => name).sort();
}
