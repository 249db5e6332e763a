// An upgrade ends when the leader raises the format of the store. From then on, a musterd of the
// previous release does not register, so the cluster would start its units a second time elsewhere.
// The step therefore waits as long as any machine may still run that release, or go back to it.
//
// Only a musterd that runs now proves its release. A lasting record would not: the previous release
// knows nothing of it, so it would stay behind on a machine that has gone back and is off or cut off.
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Identity } from '../model/access.ts';
import { isMachineRole } from '../model/access.ts';
import { isUpgraded, previousRelease, recordVersion } from '../model/releases.ts';
import { isRestorePending } from '../recovery/restore.ts';
import { shortList } from '../text/first-few.ts';
import { unfinishedUndos } from '../updates/package-undo.ts';

export interface UpgradeObstacle {
  readonly code: 'machines' | 'packages' | 'restore' | 'confirmation' | 'leader';
  /** A phrase that follows "waits for". */
  readonly text: string;
  readonly remedy: string;
}

/**
 * Lists what keeps the format from being raised.
 * @param identities - the holders of certificates. A cluster that was made by hand has none, so
 *   only its operator knows all its machines.
 */
export function upgradeObstacles(
  snapshot: ClusterSnapshot,
  identities: readonly Identity[] | undefined,
): UpgradeObstacle[] {
  const obstacles: UpgradeObstacle[] = [];

  const behind = machinesNotUpgraded(snapshot, identities ?? []);
  if (behind.length > 0)
    obstacles.push({
      code: 'machines',
      text: `the new musterd on ${shortList(behind)}`,
      remedy:
        'Start a machine that is off, and upgrade one that is not upgraded. If one is gone for good: musterctl machine forget MACHINE',
    });

  if (mayRollPackagesBack(snapshot))
    obstacles.push({
      code: 'packages',
      text: `the end of an OS update, whose rollback could bring muster ${previousRelease.version} back`,
      remedy: 'See its progress: musterctl updates',
    });

  if (isRestorePending(snapshot.restore))
    obstacles.push({
      code: 'restore',
      text: 'the end of the pause after the restore',
      remedy: 'Check and accept the restore: musterctl accept',
    });

  if (identities === undefined)
    obstacles.push({
      code: 'confirmation',
      text: 'your confirmation, because muster has no list of the machines in a cluster that was made by hand',
      remedy:
        'Once all are upgraded, including those that are off or have no agent: musterctl cluster finish-upgrade',
    });

  return obstacles;
}

/** Says what an unfinished upgrade waits for. The list is empty only if the upgrade is finished. */
export function upgradeWaitsFor(
  snapshot: ClusterSnapshot,
  identities: readonly Identity[] | undefined,
): UpgradeObstacle[] {
  if (isUpgraded(snapshot)) return [];
  const obstacles = upgradeObstacles(snapshot, identities);
  if (obstacles.length > 0) return obstacles;
  const text = 'the leader, which first saves a backup if automatic backups are on';
  return [{ code: 'leader', text, remedy: 'If this lasts, check its backups: musterctl servers' }];
}

/** Returns the names of the machines that are not known to run this release, sorted. */
function machinesNotUpgraded(snapshot: ClusterSnapshot, identities: readonly Identity[]): string[] {
  const { machines, assignments, leader, hostnames } = snapshot;
  const members = identities.filter(({ role, revoked }) => isMachineRole(role) && !revoked);
  const certified = new Map(members.map(({ name, hostname }) => [name, hostname]));

  const ids = new Set([...certified.keys(), ...machines.keys()]);
  for (const byMachine of assignments.values()) for (const id of byMachine.keys()) ids.add(id);
  if (leader !== null) ids.add(leader.machine);

  return [...ids]
    .filter((id) => !runsThisRelease(snapshot, id))
    .map((id) => machines.get(id)?.hostname ?? certified.get(id) ?? hostnames?.get(id) ?? id)
    .sort();
}

function runsThisRelease(
  { machines, runningReleases, leader }: ClusterSnapshot,
  id: string,
): boolean {
  const isCurrent = (record?: { readonly recordVersion?: number }): boolean =>
    (record?.recordVersion ?? 0) >= recordVersion;
  // The leader's key and a presence are newer than a report whose lease has not ended yet.
  if (leader?.machine === id && !isCurrent(leader)) return false;

  const presence = machines.get(id);
  if (presence === undefined) return isCurrent(runningReleases.get(id));
  return presence.awaySince === null && isCurrent(presence);
}

function mayRollPackagesBack({ packageUpdates, machines }: ClusterSnapshot): boolean {
  const isUpdating = packageUpdates
    .values()
    .some((updates) => updates.begun.length > 0 || unfinishedUndos(updates).length > 0);
  const keepsOldFiles = machines.values().some(({ system }) => {
    const undo = system?.packages?.undo;
    return undo?.state === 'kept' && undo.refusal === undefined;
  });
  return isUpdating || keepsOldFiles;
}
