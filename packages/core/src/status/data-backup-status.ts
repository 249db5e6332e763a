import { backupUnitsOf } from '../data/backup-names.ts';
import { currentFactsOf, unitsTiedTo } from '../data/directories.ts';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { BackupFault } from '../model/machine.ts';
import type { UnitState } from '../model/unit-state.ts';

/** Returns the faults that machines report about the backups whose jobs they have. */
export function currentBackupFaults(snapshot: ClusterSnapshot) {
  const { machines, assignments } = snapshot;
  const isAccepted = ({ unit, code }: BackupFault): boolean =>
    code === 'inconsistent' && currentFactsOf(snapshot, unit).backup?.method === 'live';
  return [...machines.values()].flatMap(({ id: machine, backupFaults = [] }) =>
    backupFaults
      .filter((fault) => !isAccepted(fault))
      .map((fault) => ({ ...fault, machine, job: backupUnitsOf(fault.unit).job }))
      .filter(({ job }) => assignments.get(job)?.has(machine)),
  );
}

/** Returns the states of the services that wait for the end of a unit's copy with `BackupStop=yes`. */
export function stoppedForBackup(snapshot: ClusterSnapshot, unit: string): UnitState[] {
  if (currentFactsOf(snapshot, unit).backup?.method !== 'stopped') return [];
  const jobs = [...(snapshot.states.get(backupUnitsOf(unit).job)?.values() ?? [])];
  const job = jobs.find(({ activeState }) => activeState === 'activating');
  if (job === undefined) return [];
  // A unit whose start is queued has no result.
  return unitsTiedTo(snapshot, unit)
    .filter((name) => snapshot.units.get(name)?.desiredState === 'launched')
    .flatMap((name) => snapshot.states.get(name)?.get(job.machine) ?? [])
    .filter((state) => state.activeState === 'inactive' && state.result === null);
}
