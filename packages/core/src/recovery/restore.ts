import type { MachineRole } from '../model/access.ts';
import type { Origin, Revision } from '../model/unit.ts';
import { MusterError } from '../runtime/errors.ts';

/**
 * The stages of the hold after a restore:
 * - `held`: machines register and report, but no unit is placed, started or stopped.
 * - `accepted`: an operator has confirmed `musterctl accept`. The hold lasts until the leader has
 *   moved the assignments to where the units run.
 * - `over`: the cluster works as usual.
 */
export const restoreHoldStates = ['held', 'accepted', 'over'] as const;
export type RestoreHoldState = (typeof restoreHoldStates)[number];

/** A machine of the cluster at the time of the backup. */
export interface MachineInBackup {
  readonly id: string;
  readonly hostname: string;
  readonly role: MachineRole;
  /** The IP address of the machine's API. Null if the backup does not have it. */
  readonly address: string | null;
}

/** The revocations since the backup, as far as the restore has found them. */
export interface RestoredRevocations {
  /** The names that it has revoked again. */
  readonly carried: readonly string[];
  /** The names that only workers call revoked. A worker's word changes no right. */
  readonly reported: readonly string[];
  /** Whether a server knew the revocations, or the data are a server's own. */
  readonly isComplete: boolean;
}

export function describeRevocations(
  found: RestoredRevocations | undefined,
  nameOf: (name: string) => string,
): string[] {
  if (found === undefined) return [];
  const { carried, reported, isComplete } = found;
  const [again, claimed] = [carried, reported].map((names) => names.map(nameOf).join(', '));
  return [
    again ? `Valid in the backup, but revoked: ${again}.` : '',
    claimed
      ? `Workers say that these were revoked since the backup: ${claimed}. They have access until you run "musterctl certificate revoke NAME".`
      : '',
    isComplete
      ? ''
      : 'No server knows which certificates were revoked since the backup. Check "musterctl certificate list".',
  ].filter(Boolean);
}

/**
 * The last restore, stored under `restore`. `musterctl restore` and `recover` write it before any
 * musterd sees the data. It stays until the next restore, because a machine may return weeks later.
 */
export interface Restore {
  /** A random id, so that two restores of the same file differ. */
  readonly id: string;
  /** SHA-256 of the backup file, in hex. Null if `recover` has used the server's own data. */
  readonly fileHash: string | null;
  /** Records with a lower mod revision come from the backup. Each restore has a higher value. */
  readonly firstRevision: Revision;
  /** When the data was saved, and when it was restored, in ms since the epoch. */
  readonly savedAt: number;
  readonly at: number;
  /** The machine that was made the only server. */
  readonly server: string;
  /** The other machines in the backup. The leader sends them restore notices until they return. */
  readonly machines: readonly MachineInBackup[];
  /** The operator used `--force`, so machines switch to the restored etcd even if theirs works. */
  readonly isForced: boolean;
  /** Absent in the record of a restore that was stored up to 0.2.0. */
  readonly revocations?: RestoredRevocations;
  /** The operator used `--new-keys`, so the restore has replaced the certificate authorities. */
  readonly hasNewKeys?: true;
  /** The cluster is a rehearsal beside production, so it writes no backups and orders no certificates. */
  readonly isTrial?: true;
  /** The networks outside the cluster that a trial may reach. Absent if it may reach all. */
  readonly allowOutgoing?: readonly string[];
  readonly hold: RestoreHoldState;
  /** Who confirmed `musterctl accept`. Absent until the restore is accepted. */
  readonly acceptedBy?: Origin;
  /** The machines that had not returned when the hold ended. Absent until it ends. */
  readonly late?: readonly string[];
  readonly modRevision: Revision;
}

/** muster pulls images and reads the storage in this slice, which a trial's rules leave open. */
export const downloadSlice = 'system-muster.slice';

/** Says what to do about a machine that cannot load the rules of a trial. */
export function openTrialRefusal(problem: string): string {
  return `this machine cannot keep a test restore from the outside world, because ${problem}. Correct that, or start over with --allow-outgoing any, which lets the units send mail and charge cards with production's secrets`;
}

/** Whether no unit may be placed, started or stopped because of a restore. */
export function isRestorePending(restore: Restore | null): boolean {
  return restore !== null && restore.hold !== 'over';
}

/**
 * Whether a cluster has taken a snapshot itself, or has inherited it. A restore keeps the cluster's
 * id, so other snapshots with that id come from a second copy of the cluster.
 * @param snapshot - its time, and the id of the latest restore of the cluster that took it
 */
export function isOwnHistory(
  snapshot: { readonly at: number; readonly restore?: string | undefined },
  restore: Pick<Restore, 'id' | 'at'> | null,
): boolean {
  return snapshot.restore === restore?.id || (restore !== null && snapshot.at < restore.at);
}

/** Whether the write with this etcd revision was made during the hold after the restore. */
export function wasWrittenDuringHold(restore: Restore | null, revision: number): boolean {
  if (restore === null || revision <= restore.firstRevision) return false;
  return isRestorePending(restore) || revision < restore.modRevision;
}

/** A change of units was refused during the hold after a restore. Nothing was written. */
export class RestoreHeldError extends MusterError {
  readonly code = 'restore-held';

  constructor() {
    super(
      'the cluster was restored, and no unit changes until that is accepted: run "musterctl accept"',
    );
  }
}

/** The note that is shown next to each copy that is kept after a restore. */
export const keptCopyNote = 'unmanaged since the restore, without failover: see musterctl accept';
