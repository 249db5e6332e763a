import { owningProjectOf } from '@muster/core/confinement/ownership';
import { allProjectLimits } from '@muster/core/confinement/project-limits';
import { backupSecretIn, backupSecretOf, unitsWithBackup } from '@muster/core/data/backup-job';
import { backupUnitsOf } from '@muster/core/data/backup-names';
import {
  backupSecretAuthor,
  isGeneratedBackupSecret,
  projectBackupVariables,
} from '@muster/core/data/backup-secret';
import { currentFileOf } from '@muster/core/data/directories';
import { formatResticEnv } from '@muster/core/data/restic-env';
import type { ResticVariables } from '@muster/core/data/restic-env';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { ConflictError } from '@muster/core/runtime/errors';
import { lastOption } from '@muster/core/unit-file/parser';
import { RequestError } from '../common/errors.ts';
import { retryOnConflict } from '../common/retry.ts';

export const backupSecretSuffix = /[-_]backup\.env$/;

/** Deployers can read each secret with their project's prefix, so those never get the storage's keys. */
function isOpenToDeployers(snapshot: ClusterSnapshot, project: string): boolean {
  return (
    owningProjectOf(backupSecretIn(snapshot, project), allProjectLimits(snapshot).keys()) !== null
  );
}

/** Returns the projects that have a unit with `Backup=`, or still have the secret for one. */
export function projectsWithBackups(snapshot: ClusterSnapshot): string[] {
  const ofSecrets = [...snapshot.credentials].flatMap(([name, credential]) => {
    const project = name.replace(backupSecretSuffix, '');
    const isInUse = name === backupSecretIn(snapshot, project);
    return isInUse || (name !== project && isGeneratedBackupSecret(credential)) ? project : [];
  });
  const ofUnits = unitsWithBackup(snapshot).flatMap(
    (unit) => snapshot.units.get(unit)?.project?.name ?? [],
  );
  return [...new Set([...ofSecrets, ...ofUnits])];
}

/**
 * Creates, updates or removes the secrets of these projects, so that they match the cluster's
 * backup storage. A secret that a user has set stays as it is.
 */
export async function syncBackupSecrets(
  { backupStorage, credentials }: UnitRegistry,
  snapshot: ClusterSnapshot,
  now: number,
  projects: readonly string[] = projectsWithBackups(snapshot),
): Promise<void> {
  // The secret changes its name when the project gets or loses limits.
  const owners = projects.flatMap((project) => [{ project }, { project, isConfined: true }]);
  for (const owner of owners) {
    const { project } = owner;
    const name = backupSecretOf(owner);
    const isWanted =
      name === backupSecretIn(snapshot, project) && !isOpenToDeployers(snapshot, project);
    if (!isWanted && !snapshot.credentials.has(name)) continue;
    const done = await retryOnConflict<unknown>(async () => {
      const stored = await credentials.read(name);
      const previous = stored?.credential ?? null;
      if (previous !== null && !isGeneratedBackupSecret(previous)) return true;
      // The setting is read second, so that old keys cannot replace newer ones.
      const setting = await backupStorage.read();
      if (setting === null || !isWanted)
        return previous === null || credentials.remove(name, previous.modRevision);
      const value = Buffer.from(formatResticEnv(projectBackupVariables(setting.secrets, project)));
      if (stored?.value.equals(value)) return true;
      const origin = { by: backupSecretAuthor, at: Math.round(now) };
      return credentials.set({ name, value, origin, restartsUnits: false, previous });
    });
    if (done === null) throw new ConflictError(`${name} is being changed by others, try again`);
  }
}

/**
 * Whether a unit's backup job is skipped while the project has no secret. With a secret of the
 * project's own, a job that 0.4.0 has stored without that condition keeps its text.
 */
export function isBackupJobOptional(
  snapshot: ClusterSnapshot,
  project: string,
  unit: string,
): boolean {
  const secret = snapshot.credentials.get(backupSecretIn(snapshot, project));
  if (secret === undefined || isGeneratedBackupSecret(secret)) return true;
  const stored = currentFileOf(snapshot, backupUnitsOf(unit).job);
  return lastOption(stored, 'Unit', 'ConditionPathExists') !== null;
}

/** Warns a unit with `Backup=` if its project has nowhere to back up to. */
export function missingStorageWarnings(snapshot: ClusterSnapshot, project: string): string[] {
  const secret = backupSecretIn(snapshot, project);
  if (snapshot.credentials.has(secret)) return [];
  if (snapshot.backupStorage !== null && !isOpenToDeployers(snapshot, project)) return [];
  const other = snapshot.limits.has(project) ? ' as an admin' : `, or set the secret ${secret}`;
  return [
    `its data are not backed up until there is storage: run "musterctl backup-storage set FILE"${other}`,
  ];
}

/** The secret of a project reaches workers, while the cluster's backups give root everywhere. */
export function assertOtherPassword(
  name: string,
  value: Uint8Array,
  cluster: ResticVariables,
): void {
  // The text may be meant for a shell or for systemd, and need not be valid for either.
  const assignments = Buffer.from(value)
    .toString()
    .matchAll(/RESTIC_PASSWORD=(["']?)(.*?)\1(?:\s+#.*|\s*)$/gm);
  if (![...assignments].some(([, , password]) => password === cluster['RESTIC_PASSWORD'])) return;
  const message = `the secret ${name}, which workers can get, has the same RESTIC_PASSWORD= as the cluster's backups, which give root: use two different passwords`;
  throw new RequestError('refused', message);
}
