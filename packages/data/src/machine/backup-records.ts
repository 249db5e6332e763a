import { readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { backupUnitsOf } from '@muster/core/data/backup-names';
import { withoutUrlSecrets } from '@muster/core/data/restic-env';
import type { BackupFault } from '@muster/core/model/machine';
import type { SnapshotSummary } from '@muster/core/model/timer';
import { tryOrNull } from '@muster/core/runtime/errors';
import { parseSnapshots, summarizeSnapshots } from '../operations/snapshots.ts';
import type { ClusterIdentity } from '../operations/snapshots.ts';

/** This must agree with backup-record.sh. */
export const backupRecordDirectory = '/var/lib/.muster-backups';
const maxErrorLength = 600;

/** The facts that the backup script has noted about one unit on this machine. */
export interface BackupRecord {
  /** The number of backups that have begun since the last good one. */
  readonly attempts: number;
  /** When the latest of them has failed, or else begun, in ms since the epoch. */
  readonly attemptedAt: number;
  /** The number of them that have stopped units. */
  readonly stops: number;
  readonly wasBackedUp: boolean;
  /** The week since the epoch in which data were last read and found intact, or 0. */
  readonly verifiedWeek: number;
  readonly isDamaged: boolean;
  readonly hasVanished: boolean;
  /** Why a pause has not made the latest snapshot consistent. */
  readonly inconsistency: string | null;
  readonly error: string | null;
  /** The error of a verification that was not part of a backup. */
  readonly verifyError: string | null;
}

export function readBackupRecords(): Map<string, BackupRecord> {
  const units = tryOrNull(() => readdirSync(backupRecordDirectory)) ?? [];
  return new Map(
    units.sort().map((unit) => [unit, readRecord(`${backupRecordDirectory}/${unit}`)]),
  );
}

function readRecord(path: string): BackupRecord {
  const text = (fact: string) => tryOrNull(() => readFileSync(`${path}/${fact}`, 'utf8').trim());
  const time = (fact: string) => tryOrNull(() => statSync(`${path}/${fact}`).mtimeMs) ?? 0;
  return {
    attempts: Number(text('attempts')) || 0,
    attemptedAt: Math.max(time('attempts'), time('error')),
    stops: Number(text('stops')) || 0,
    wasBackedUp: text('backed-up') !== null,
    verifiedWeek: Number(text('verified-week')) || 0,
    isDamaged: text('damaged') !== null,
    hasVanished: text('vanished') !== null,
    inconsistency: text('inconsistent'),
    error: text('error'),
    verifyError: text('verify-error'),
  };
}

/** Returns the size of each unit's latest snapshot, and the time of its last good verification. */
export function readBackupDetails() {
  const units = tryOrNull(() => readdirSync(backupRecordDirectory)) ?? [];
  return units.map((unit) => {
    const tags = tryOrNull(() => readFileSync(`${backupRecordDirectory}/${unit}/tags`, 'utf8'));
    const kib = /\bkib=(\d+)/.exec(tags ?? '')?.[1];
    return {
      unit,
      bytes: kib === undefined ? null : Number(kib) * 1024,
      // Each verification writes this file again, even within the same week.
      verifiedAt: tryOrNull(
        () => statSync(`${backupRecordDirectory}/${unit}/verified-week`).mtimeMs,
      ),
    };
  });
}

/** Returns the value of `TimerState.snapshots`, which is undefined if no backup here has left a list. */
export function readSnapshotSummary(
  timer: string,
  own: ClusterIdentity,
  records = backupRecordDirectory,
): SnapshotSummary | undefined {
  const summary = tryOrNull(() => {
    const unit = readdirSync(records).find((name) => backupUnitsOf(name).timer === timer);
    if (unit === undefined) return null;
    const file = `${records}/${unit}/snapshots`;
    const listedAt = Math.floor(statSync(file).mtimeMs);
    return { listedAt, ...summarizeSnapshots(parseSnapshots(readFileSync(file, 'utf8')), own) };
  });
  return summary ?? undefined;
}

export function removeBackupRecord(unit: string): void {
  rmSync(`${backupRecordDirectory}/${unit}`, { recursive: true, force: true });
}

/** Returns the value of `Machine.backupFaults`. */
export function backupFaultsOf(records: ReadonlyMap<string, BackupRecord>): BackupFault[] {
  return [...records].flatMap<BackupFault>(([unit, record]) => {
    const { error, verifyError, inconsistency } = record;
    if (record.isDamaged) return { unit, code: 'damaged' };
    const faults: BackupFault[] = record.hasVanished ? [{ unit, code: 'vanished' }] : [];
    if (error) faults.push({ unit, code: 'failed', reason: redact(error) });
    else if (verifyError) faults.push({ unit, code: 'unverified', reason: redact(verifyError) });
    if (inconsistency !== null) faults.push({ unit, code: 'inconsistent', reason: inconsistency });
    return faults;
  });
}

function redact(text: string): string {
  return withoutUrlSecrets(text).slice(0, maxErrorLength);
}
