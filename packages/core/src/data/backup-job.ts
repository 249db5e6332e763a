import { allProjectLimits } from '../confinement/project-limits.ts';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { isPlainDataPath } from '../options/disk-max.ts';
import { InvalidInputError } from '../runtime/errors.ts';
import { lastOption, optionValues } from '../unit-file/parser.ts';
import { parseUnitName } from '../unit-file/unit-name.ts';
import { backupUnitsOf } from './backup-names.ts';
import {
  currentFactsOf,
  currentFileOf,
  dataDirectoriesOf,
  dataOutside,
  directoryContains,
  outermostPaths,
  unitsTiedTo,
} from './directories.ts';
import type { UnitsWithFiles } from './directories.ts';

/** musterd keeps the backup script here. Stored jobs name the path, so it must not change. */
export const dataScriptDirectory = '/run/muster-data';

/** The name of the unit in which `musterctl data restore` runs its steps begins so. */
export const dataRestoreHelperPrefix = 'data-restore-';

interface BackupOwner {
  readonly project: string;
  /** The project has limits. */
  readonly isConfined?: boolean;
}

/** A project with limits owns no name with an underscore, so it can neither read nor set its secret. */
export function backupSecretOf({ project, isConfined }: BackupOwner): string {
  return isConfined ? `${project}_backup.env` : `${project}-backup.env`;
}

export function backupSecretIn(snapshot: ClusterSnapshot, project = ''): string {
  return backupSecretOf({ project, isConfined: allProjectLimits(snapshot).has(project) });
}

/** Returns the command that makes the next backup of a unit repair its repository. */
export function backupRepairRequest(unit: string, forgets: boolean): string[] {
  const script = `${dataScriptDirectory}/backup`;
  return ['bash', script, '-', unit, 'request-repair', forgets ? 'forget' : 'keep'];
}

/** Whether the unit's project has the secret without which its backups are skipped. */
export function hasBackupStorage(snapshot: ClusterSnapshot, unit: string): boolean {
  return snapshot.credentials.has(
    backupSecretIn(snapshot, snapshot.units.get(unit)?.project?.name),
  );
}

/** Returns the units with `Backup=`, without templates, sorted by name. */
export function unitsWithBackup(all: UnitsWithFiles): string[] {
  return [...all.units.keys()]
    .filter((name) => currentFactsOf(all, name).backup !== null && !parseUnitName(name).isTemplate)
    .sort();
}

/** Returns the directories that the stored job of a unit's backup copies. */
export function backedUpDirectories(all: UnitsWithFiles, unit: string): string[] {
  return optionValues(currentFileOf(all, backupUnitsOf(unit).job), 'X-Backup', 'Path');
}

interface BackupJobContext extends BackupOwner {
  readonly clusterId: string;
  /** The job is skipped while the project has no secret, instead of waiting for one. */
  readonly isOptional?: boolean;
}

/**
 * Returns the job and the timer that a project gets for a unit with `Backup=`.
 * @throws {InvalidInputError} if the unit cannot be backed up
 */
export function generateBackupUnits(
  all: UnitsWithFiles,
  unit: string,
  { project, clusterId, isOptional, isConfined = false }: BackupJobContext,
): { name: string; file: string; desiredState: 'loaded' | 'launched' }[] {
  const policy = currentFactsOf(all, unit).backup;
  if (policy === null) return [];
  const { job, timer } = backupUnitsOf(unit);
  const { group, paths, writers } = backupScopeOf(all, unit);
  // A restart would repeat a job, so the backup waits for its end instead.
  const isJob = (name: string): boolean =>
    currentFactsOf(all, name).isOneshot &&
    lastOption(currentFileOf(all, name), 'Service', 'ExecStop') === null;
  const services = writers.filter((name) => !isJob(name)).join(' ');
  const { excludes, omitted } = pathsLeftOut(all, unit, { group, paths, named: policy.excludes });
  const secret = `/run/credstore/${backupSecretOf({ project, isConfined })}`;
  const mark = isConfined ? `[X-Backup]\nProject=${project}\n` : '';
  // Stored jobs say `live` for both methods, and the script tells them apart.
  const method = policy.method === 'paused' ? 'live' : policy.method;
  const service = [
    `[Unit]\nDescription=Backup of ${unit}\nAfter=network-online.target ${services}`,
    ...(isOptional ? [`ConditionPathExists=${secret}`] : []),
    '[Service]\nType=oneshot\nTimeoutStartSec=1d\nNice=10',
    `EnvironmentFile=${isOptional ? '-' : ''}${secret}`,
    `Environment="MUSTER_SERVICES=${services}"`,
    `Environment="MUSTER_JOBS=${writers.filter(isJob).join(' ')}"`,
    ...(excludes.length === 0 ? [] : [`Environment="MUSTER_EXCLUDES=${excludes.join(' ')}"`]),
    ...(isConfined ? ['Environment=MUSTER_CONFINED=yes'] : []),
    `ExecStart=/bin/bash ${dataScriptDirectory}/backup ${clusterId} ${unit} ${method} ${paths.join(' ')}`,
    `[X-Fleet]\nMachineOf=${unit}\n[X-Backup]`,
    ...paths.map((path) => `Path=${path}`),
    ...omitted.map((path) => `Omits=${path}`),
  ];
  const schedule = `[Timer]\nOnCalendar=${policy.calendar}\nPersistent=yes\n[X-Fleet]\nMachineOf=${job}\n`;
  return [
    { name: job, file: `${service.join('\n')}\n${mark}`, desiredState: 'loaded' },
    { name: timer, file: schedule + mark, desiredState: 'launched' },
  ];
}

/** Returns the paths that restic has to skip, and the data outside that `BackupExclude=` does not name. */
function pathsLeftOut(
  all: UnitsWithFiles,
  unit: string,
  { group, paths, named }: Record<'group' | 'paths' | 'named', readonly string[]>,
) {
  const outside = dataOutside(all, group, paths);
  const inside = named.filter((path) => !outside.includes(path));
  const stray = inside.find((path) => path.startsWith('/'));
  if (stray !== undefined)
    throw new InvalidInputError(
      `BackupExclude=${stray} of ${unit} is no path of the host that the unit writes to: remove it, or write it relative to the state directory or volume`,
    );
  const excludes = dataDirectoriesOf(all, unit)
    .filter(isPlainDataPath)
    .flatMap((directory) => inside.map((path) => `${directory}/${path}`));
  return { excludes, omitted: outside.filter((path) => !named.includes(path)) };
}

/** One backup has the data of all units that must share a machine, because they are restored together. */
function backupScopeOf(all: UnitsWithFiles, unit: string) {
  const refusal = (reason: string) => new InvalidInputError(`Backup= of ${unit} ${reason}`);
  const group = unitsTiedTo(all, unit);
  const second = group.find((name) => name !== unit && currentFactsOf(all, name).backup !== null);
  if (second !== undefined)
    throw refusal(`also covers ${second}, which shares its machine: keep only one of the options`);
  const taken = Object.values(backupUnitsOf(unit)).find((name) => all.units.has(name));
  if (taken !== undefined) throw refusal(`needs the name ${taken}: rename that unit`);
  const kept = group.filter((name) => !currentFactsOf(all, name).mayLoseData);
  const paths = outermostPaths(
    kept.flatMap((name) => dataDirectoriesOf(all, name)).filter(isPlainDataPath),
  );
  if (paths.length === 0)
    throw refusal('has nothing to copy: keep the data in a StateDirectory= or a named volume');
  const writers = group.filter((name) =>
    [...dataDirectoriesOf(all, name), ...currentFactsOf(all, name).data].some((own) =>
      paths.some((path) => directoryContains(path, own)),
    ),
  );
  return { group, paths, writers };
}
