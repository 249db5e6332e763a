import { backupSecretIn, unitsWithBackup } from '../data/backup-job.ts';
import { backupUnitsOf } from '../data/backup-names.ts';
import { isGeneratedBackupSecret } from '../data/backup-secret.ts';
import { currentFactsOf, currentFileOf, unitsTiedTo } from '../data/directories.ts';
import { hasOrGetsPin } from '../data/kept-data.ts';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Unit } from '../model/unit.ts';
import { mergeTimerHistory } from '../unit-facts/timer-history.ts';
import { optionValues } from '../unit-file/parser.ts';

/** The facts that `restore --dry-run -o json` prints about a backup. Times are in ms since the epoch. */
export interface BackupContents extends UnitsInBackup {
  readonly cluster: string;
  readonly clusterId: string;
  readonly savedAt: number | null;
  readonly machines: readonly { readonly id: string; readonly hostname: string }[];
  readonly logins: readonly string[];
  readonly packages: readonly string[];
  /** Whether the cluster has the setting of `backup-storage`. */
  readonly hasStorage: boolean;
  readonly projects: readonly string[];
  /** Null without `--trial`. With it, the lists of units cover only the trial. */
  readonly trialProjects: readonly string[] | null;
  /** The values of `--allow-outgoing`. */
  readonly trialAllow?: readonly string[] | undefined;
}

interface UnitsInBackup {
  /** The units with `Backup=` that had data on a machine. */
  readonly backedUp: readonly {
    readonly unit: string;
    readonly project: string;
    readonly machine: string;
    /** The project has a secret of its own, instead of using the cluster's storage. */
    readonly hasOwnStorage: boolean;
    /** The last backup that the cluster knew of. The storage may have later ones. */
    readonly lastSuccess: number | null;
  }[];
  /** The launched units with `Backup=` that had no machine yet. */
  readonly unplaced: readonly string[];
  /** The sticky units whose data no backup covers. */
  readonly notBackedUp: readonly { readonly unit: string; readonly machine: string }[];
  /** The units that ask for a machine ID, or for metadata that a new machine does not have. */
  readonly tied: readonly { readonly unit: string; readonly option: string }[];
  /** The jobs with `Once=yes` that will not run again, and when their version was applied. */
  readonly jobs: readonly {
    readonly unit: string;
    readonly project: string;
    readonly at: number;
  }[];
}

/** Finds the units that need attention when a cluster is restored on new machines. */
export function unitsInBackup(records: ClusterSnapshot, now: number): UnitsInBackup {
  const units = [...records.units.values()];
  const withBackup = unitsWithBackup(records);
  const covered = new Set(withBackup.flatMap((unit) => unitsTiedTo(records, unit)));
  const projectOf = (unit: string): string => records.units.get(unit)?.project?.name ?? '';
  const pinned = [...records.pins.values()]
    .filter(({ unit }) => records.units.has(unit) && hasOrGetsPin(records, unit))
    .filter(({ isForFollowers }) => isForFollowers !== true)
    .map(({ unit, machine }) => ({ unit, machine }));
  return {
    backedUp: pinned
      .filter(({ unit }) => withBackup.includes(unit))
      .map(({ unit, machine }) => {
        const history = mergeTimerHistory(records, backupUnitsOf(unit).timer, now);
        const secret = records.credentials.get(backupSecretIn(records, projectOf(unit)));
        return {
          unit,
          machine,
          project: projectOf(unit),
          hasOwnStorage: secret !== undefined && !isGeneratedBackupSecret(secret),
          lastSuccess: history?.lastSuccess ?? null,
        };
      }),
    unplaced: withBackup.filter(
      (unit) => !records.pins.has(unit) && records.units.get(unit)?.desiredState === 'launched',
    ),
    notBackedUp: pinned.filter(({ unit }) => !covered.has(unit)),
    tied: units
      .filter(({ desiredState }) => desiredState !== 'inactive')
      .flatMap(({ name: unit }) =>
        machineOptions(records, unit).map((option) => ({ unit, option })),
      ),
    jobs: units
      .filter(({ name }) => records.runs.has(name) && currentFactsOf(records, name).isOnce)
      .map((job) => ({
        unit: job.name,
        project: projectOf(job.name),
        at: unitAppliedAt(records, job),
      })),
  };
}

function machineOptions(records: ClusterSnapshot, unit: string): string[] {
  const { machineId } = currentFactsOf(records, unit).requirements;
  if (machineId !== null) return [`MachineID=${machineId}`];
  return optionValues(currentFileOf(records, unit), 'X-Fleet', 'MachineMetadata')
    .filter((value) => value !== 'muster-role=server')
    .map((value) => `MachineMetadata=${value}`);
}

/** The revision is preferred, because a stop or start changes the unit's own time too. */
export function unitAppliedAt(
  { projectRevisions }: ClusterSnapshot,
  { project, origin }: Unit,
): number {
  const revision = project && projectRevisions.get(project.name)?.get(project.revision);
  return revision?.origin.at ?? origin.at ?? 0;
}
