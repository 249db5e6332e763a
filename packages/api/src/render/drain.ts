import { movesUnderWay } from '@muster/core';
import type { ClusterSnapshot, Explainer, MachineTask, UnitDeparture } from '@muster/core';
import type { DrainBody, MachineBody, MovesBody } from '@muster/protocol';

/** Says how far the drain of a machine is, or what it would do. */
export function renderDrain(
  snapshot: ClusterSnapshot,
  explainer: Explainer,
  { machine, isForced }: { readonly machine: string; readonly isForced: boolean },
): DrainBody {
  const { revision, maintenance } = snapshot;
  const task = maintenance.get(machine)?.task;
  const units = explainer.drain(snapshot, machine, isForced);
  const moved = task === undefined ? 0 : Math.max(0, task.units - units.length);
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
        ? (machineObstacle(snapshot, machine) ?? unitObstacle(units))
        : null,
    units,
  };
}

/** Says why no unit can leave the machine now. */
export function machineObstacle({ machines, leader }: ClusterSnapshot, id: string): string | null {
  const machine = machines.get(id);
  if (leader === null) return 'there is no leader';
  if (machine === undefined) return 'the machine is absent';
  return machine.awaySince === null ? null : 'musterd was stopped there';
}

function unitObstacle(units: readonly UnitDeparture[]): string | null {
  const waiting = units.find(({ type }) => type === 'waits');
  return waiting === undefined ? null : `${waiting.unit}: ${waiting.reason ?? ''}`;
}

export function renderMoves({ revision, moves }: ClusterSnapshot): MovesBody {
  const shown = movesUnderWay(moves).map(({ units, from, to, order, reason, failure }) => {
    return { units, from, to, order, reason, ...(failure === undefined ? {} : { failure }) };
  });
  return { revision, moves: shown };
}

/** The task of a machine as lists show it. */
export function renderTask(task: MachineTask | undefined): MachineBody['task'] {
  if (task === undefined) return null;
  const { type, state, since, origin } = task;
  return { type, state, since, origin };
}
