import { backupUnitsOf, hasTimerRunFailed, shortList } from '@muster/core/browser';
import type {
  AlertSettingsBody,
  BackupStorageBody,
  ClusterProblemsBody,
  DataBackupsBody,
  EncryptionBody,
  FirewallBody,
} from '@muster/protocol';
import type { DisplayStatus } from './status.ts';
import { formatAgo, joinWithDots, pluralize } from './text.ts';

/* This file judges the cluster's precautions. Only one that is known to work gets the status `up`. */

export type DataBackup = DataBackupsBody['backups'][number];

export interface Verdict {
  readonly status: DisplayStatus;
  readonly text: string;
  /** The command that sets it up. */
  readonly command?: string;
}

const off = (command: string): Verdict => ({ status: 'pending', text: 'off', command });

export function backupHealth(
  { unit, lastSuccess, result, method, faults = [], omitted = [] }: DataBackup,
  problems: Pick<ClusterProblemsBody, 'causes' | 'total'> | null,
): { status: DisplayStatus; notes: string[] } {
  const own: readonly string[] = Object.values(backupUnitsOf(unit));
  const titles = (problems?.causes ?? [])
    .filter(({ code, units }) =>
      code === 'data-backup-overdue'
        ? units.includes(unit)
        : units.some((name) => own.includes(name)),
    )
    .map(({ title }) => title);
  // The list of problems is limited in length, so it may lack those of this backup.
  if (titles.length === 0) {
    if (result !== null && hasTimerRunFailed({ result })) titles.push('the latest has failed');
    else titles.push(...faults);
  }
  const notes = [
    ...titles,
    result === 'running' && 'one is running',
    method === 'live' && 'may be inconsistent',
    omitted.length > 0 && `leaves out ${shortList(omitted)}`,
  ].filter((note) => note !== false);
  if (titles.length > 0) return { status: 'failed', notes };
  if (result === 'running') return { status: 'changing', notes };
  if (problems === null || problems.total > problems.causes.length)
    return { status: 'pending', notes: [...notes, 'may be overdue'] };
  return { status: lastSuccess === null ? 'pending' : 'up', notes };
}

export function judgeClusterBackup({ storage }: BackupStorageBody): Verdict {
  if (storage === null)
    return { ...off('musterctl backup-storage set FILE'), text: 'no storage is set' };
  const { location, savedAt, pausedBy, failure } = storage;
  const text = joinWithDots(
    savedAt === null ? 'no backup yet' : formatAgo(savedAt),
    location,
    pausedBy && `paused by the ${pausedBy} after a restore`,
    failure?.why,
  );
  if (failure !== null) return { status: 'failed', text };
  return { status: savedAt === null || pausedBy ? 'pending' : 'up', text };
}

export function judgeAlerts({ settings, open, failure }: AlertSettingsBody): Verdict {
  if (settings === null) return off('musterctl notify set --webhook FILE');
  const target = settings.hasWebhook ? 'a webhook' : settings.unit;
  const text = joinWithDots(
    target ? `to ${target}` : 'problems are not sent',
    settings.hasHeartbeat ? 'with a heartbeat' : 'no heartbeat',
    open.length > 0 && pluralize(open.length, 'open alert'),
    failure && `not delivered: ${failure.why}`,
  );
  if (failure !== null) return { status: 'failed', text };
  return { status: target ? 'up' : 'pending', text };
}

export function judgeFirewall({ isOn, allow, machines, units }: FirewallBody): Verdict {
  if (!isOn) return off('musterctl cluster set firewall=on');
  const lacking = machines.filter(({ hasFirewall, problem }) => !hasFirewall || problem !== null);
  const open = [...new Set(units.flatMap((each) => each.open))];
  return {
    status: lacking.length > 0 ? 'failed' : 'up',
    text: joinWithDots(
      lacking.length > 0 ? `not in effect on ${shortList(lacking.map(({ id }) => id))}` : 'on',
      lacking[0]?.problem,
      open.length > 0 && `open ports of units: ${shortList(open, 8)}`,
      allow.length > 0 && `admits ${shortList(allow)}`,
    ),
  };
}

export function judgeEncryption({ state, waitingFor, problems }: EncryptionBody): Verdict {
  if (state === 'off' && problems.length === 0) return off('musterctl cluster set encryption=on');
  const text = joinWithDots(
    state.replace('-', ' '),
    waitingFor.length > 0 && `waits for ${shortList(waitingFor)}`,
    ...problems.slice(0, 3),
  );
  if (problems.length > 0) return { status: 'failed', text };
  return { status: state === 'on' ? 'up' : 'changing', text };
}
