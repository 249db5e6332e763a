import { readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tryOrNull } from '@muster/core';
import type { BackupFault } from '@muster/core';
import { withoutUrlSecrets } from '@muster/core/recovery';

/** This must agree with backup-record.sh. */
const directory = '/var/lib/.muster-backups';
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
  readonly error: string | null;
  /** The error of a verification that was not part of a backup. */
  readonly verifyError: string | null;
}

export function readBackupRecords(): Map<string, BackupRecord> {
  const units = tryOrNull(() => readdirSync(directory)) ?? [];
  return new Map(units.sort().map((unit) => [unit, readRecord(`${directory}/${unit}`)]));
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
    error: text('error'),
    verifyError: text('verify-error'),
  };
}

/** Returns the size of each unit's latest snapshot, and the time of its last good verification. */
export function readBackupDetails() {
  const units = tryOrNull(() => readdirSync(directory)) ?? [];
  return units.map((unit) => {
    const tags = tryOrNull(() => readFileSync(`${directory}/${unit}/tags`, 'utf8'));
    const kib = /\bkib=(\d+)/.exec(tags ?? '')?.[1];
    return {
      unit,
      bytes: kib === undefined ? null : Number(kib) * 1024,
      // Each verification writes this file again, even within the same week.
      verifiedAt: tryOrNull(() => statSync(`${directory}/${unit}/verified-week`).mtimeMs),
    };
  });
}

export function removeBackupRecord(unit: string): void {
  rmSync(`${directory}/${unit}`, { recursive: true, force: true });
}

/** Returns the value of `Machine.backupFaults`. */
export function backupFaultsOf(records: ReadonlyMap<string, BackupRecord>): BackupFault[] {
  return [...records].flatMap<BackupFault>(([unit, record]) => {
    const { error, verifyError } = record;
    if (record.isDamaged) return { unit, code: 'damaged' };
    const faults: BackupFault[] = record.hasVanished ? [{ unit, code: 'vanished' }] : [];
    if (error) faults.push({ unit, code: 'failed', reason: redact(error) });
    else if (verifyError) faults.push({ unit, code: 'unverified', reason: redact(verifyError) });
    return faults;
  });
}

function redact(text: string): string {
  return withoutUrlSecrets(text).slice(0, maxErrorLength);
}
