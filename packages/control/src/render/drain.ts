import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementExplainer, UnitDrainOutcome } from '@muster/core/interfaces/explainer';
import type { MaintenanceTask } from '@muster/core/model/maintenance';
import { movesUnderWay } from '@muster/core/model/move';
import type { DrainProgressBody, MachineBody, MovesBody } from '@muster/protocol/bodies';

/** Returns the progress of a machine's drain, or a preview if none has begun. */
export function renderDrainProgress(
  snapshot: ClusterSnapshot,
  explainer: PlacementExplainer,
  { machine, isForced }: { readonly machine: string; readonly isForced: boolean },
): DrainProgressBody {
  const { revision, maintenance } = snapshot;
  const task = maintenance.get(machine)?.task;
  const units = explainer.drain(snapshot, machine, isForced);
  const moved = task === undefined ? 0 : Math.max(0, task.units - units.length);
  const [building] = snapshot.machines.get(machine)?.system?.builds ?? [];
  const staying = units.filter(({ type }) => type === 'stays').length;
  return {
    revision,
    machine,
    task: task?.type ?? null,
    state: task?.state ?? null,
    since: task?.since ?? null,
    moved,
    of: moved + units.length - staying,
    why:
      task?.state === 'draining'
        ? (machineDrainBlocker(snapshot, machine) ??
          unitDrainBlocker(units) ??
          (building === undefined ? null : `the build of ${building}`))
        : null,
    units,
  };
}

/** Returns why no unit can leave the machine now, or null if nothing blocks that. */
export function machineDrainBlocker(
  { machines, leader }: ClusterSnapshot,
  id: string,
): string | null {
  const machine = machines.get(id);
  if (leader === null) return 'there is no leader';
  if (machine === undefined) return 'the machine is down';
  return machine.awaySince === null ? null : 'musterd was stopped there';
}

function unitDrainBlocker(units: readonly UnitDrainOutcome[]): string | null {
  const waiting = units.find(({ type }) => type === 'waits');
  return waiting === undefined ? null : `${waiting.unit}: ${waiting.reason ?? ''}`;
}

export function renderMoves({ revision, moves }: ClusterSnapshot): MovesBody {
  const shown = movesUnderWay(moves).map(({ units, from, to, order, reason, failure }) => {
    return { units, from, to, order, reason, ...(failure === undefined ? {} : { failure }) };
  });
  return { revision, moves: shown };
}

/** Renders a machine's drain or reboot for the list of machines. */
export function renderDrainOrReboot(task: MaintenanceTask | undefined): MachineBody['task'] {
  if (task === undefined) return null;
  const { type, state, since, origin } = task;
  return { type, state, since, origin };
}
