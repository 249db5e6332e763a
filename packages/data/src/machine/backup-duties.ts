import { backupUnitsOf } from '@muster/core/data/backup-names';
import { currentFactsOf } from '@muster/core/data/directories';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isActive } from '@muster/core/status/activity';
import { isServing } from '@muster/core/status/condition';
import { mergeTimerHistory } from '@muster/core/unit-facts/timer-history';
import type { BackupRecord } from './backup-records.ts';

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;
/** This gives a new unit time to create its data. */
const firstBackupDelayMs = 2 * minuteMs;
const firstRetryMs = 5 * minuteMs;
const maxRetryMs = 120 * minuteMs;
/** A backup may stop its units only once outside its schedule. */
const maxStops = 2;

export type BackupDuty = 'first-backup' | 'retry' | 'verify';

interface Situation {
  readonly snapshot: ClusterSnapshot;
  readonly machine: string;
  /** Both times are in ms since the epoch. */
  readonly now: number;
  readonly musterdStartedAt: number;
}

/** Decides what a unit's backup needs now, besides the runs that its timer starts. */
export function dueBackupDuty(
  situation: Situation,
  unit: string,
  record: BackupRecord | undefined,
): BackupDuty | null {
  const { snapshot, machine, now } = situation;
  const { timer } = backupUnitsOf(unit);
  const history = mergeTimerHistory(snapshot, timer, now);
  const isInOperation = [...snapshot.dataOperations.values()].some(
    ({ phase, units }) => phase !== 'over' && units.includes(unit),
  );
  if (isInOperation || snapshot.restore?.isTrial || record?.isDamaged) return null;
  if (!isActive(snapshot.states.get(timer)?.get(machine))) return null;
  if (history?.run?.result === 'running') return null;
  const { attempts = 0, attemptedAt = 0, stops = 0, verifiedWeek = 0 } = record ?? {};
  const pauseMs = Math.min(firstRetryMs * 2 ** (attempts - 1), maxRetryMs);
  // A job that has ended without an error was probably stopped to end its downtime.
  const mayRetry = stops === 0 || (stops < maxStops && record?.error !== null);
  if (attempts > 0 && mayRetry && now >= attemptedAt + pauseMs) return 'retry';
  if (record?.wasBackedUp || history?.lastSuccess !== undefined) {
    // The backups have the first two days of each week to read its part of the data.
    return now >= ((verifiedWeek + 1) * 7 + 2) * dayMs ? 'verify' : null;
  }
  // An upgrade must not stop a unit whose timer has been waiting for its first run.
  const isNew = (history?.stamp ?? 0) >= situation.musterdStartedAt;
  const mayRun = isNew || currentFactsOf(snapshot, unit).backup?.method !== 'stopped';
  return attempts === 0 && mayRun && hasSettled(situation, unit) ? 'first-backup' : null;
}

/** Whether the unit has run, and its rollout has ended with any migrations. */
function hasSettled({ snapshot, machine, now }: Situation, unit: string): boolean {
  const state = snapshot.states.get(unit)?.get(machine);
  if (state === undefined || now - state.since < firstBackupDelayMs) return false;
  const project = snapshot.projects.get(snapshot.units.get(unit)?.project?.name ?? '');
  const hasFinished = currentFactsOf(snapshot, unit).isOneshot && state.result === 'success';
  return (isServing(state) || hasFinished) && project?.done.at(-1) === project?.revision;
}
