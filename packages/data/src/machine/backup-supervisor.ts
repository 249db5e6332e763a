import { existsSync, statSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import {
  backedUpDirectories,
  backupSecretIn,
  dataScriptDirectory,
  unitsWithBackup,
} from '@muster/core/data/backup-job';
import { backupUnitsOf } from '@muster/core/data/backup-names';
import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { Machine } from '@muster/core/model/machine';
import { messageOf, tryOrNull } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { runProgram } from '@muster/systemd/programs/run-program';
import { dueBackupDuty } from './backup-duties.ts';
import type { BackupDuty } from './backup-duties.ts';
import { backupFaultsOf, readBackupRecords, removeBackupRecord } from './backup-records.ts';
import type { BackupRecord } from './backup-records.ts';

const script = `${dataScriptDirectory}/backup`;
const pollMs = 5000;
const busyIntervalMs = 15_000;
/** A worker drops its copy of the cluster in this time. */
const idleIntervalMs = 3_600_000;
/** These pauses apply even if the script fails before it can record anything. */
const minPauseMs = { 'first-backup': 3_600_000, retry: 300_000, verify: 3_600_000 };

interface Options extends ClockAndLog {
  readonly machine: string;
  readonly openView: () => Promise<ClusterView>;
  readonly onChange: (changes: Pick<Machine, 'backupFaults'>) => void;
}

/** Publishes the faults of this machine's backups, and starts first backups, retries and verifications. */
export class BackupSupervisor {
  readonly #options: Options;
  readonly #musterdStartedAt: number;
  readonly #lastStarts = new Map<string, number>();

  constructor(options: Options) {
    this.#options = options;
    this.#musterdStartedAt = options.clock.now() - process.uptime() * 1000;
  }

  /** Ends with the signal, and never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log, onChange } = this.#options;
    let reported: Machine['backupFaults'] = [];
    let seen: unknown;
    let nextPassAt = 0;
    let lastFailure: string | null = null;
    await runPeriodically({ clock, everyMs: pollMs, signal }, async () => {
      const records = readBackupRecords();
      const faults = backupFaultsOf(records);
      if (!isDeepStrictEqual(faults, reported))
        onChange({ backupFaults: faults.length === 0 ? undefined : faults });
      reported = faults;
      // The agent writes the script whenever it loads the job of a backup.
      const loadedAt = tryOrNull(() => statSync(script).mtimeMs);
      const hasChanged = !isDeepStrictEqual(seen, [loadedAt, records]);
      seen = [loadedAt, records];
      if (loadedAt !== null && (hasChanged || clock.monotonic() >= nextPassAt)) {
        let isIdle = false;
        try {
          isIdle = await this.#pass(records);
          lastFailure = null;
        } catch (err) {
          // An outage of etcd would otherwise repeat the warning at each pass.
          const level = messageOf(err) === lastFailure ? 'debug' : 'warn';
          log[level]({ err }, 'cannot look after the backups, will try again');
          lastFailure = messageOf(err);
        }
        nextPassAt = clock.monotonic() + (isIdle && !hasChanged ? idleIntervalMs : busyIntervalMs);
      }
    });
  }

  /** @returns whether all backups of this machine are good and verified */
  async #pass(records: ReadonlyMap<string, BackupRecord>): Promise<boolean> {
    const { machine, openView, clock } = this.#options;
    const snapshot = (await openView()).snapshot();
    const isHere = (unit: string): boolean => snapshot.pins.get(unit)?.machine === machine;
    // The record would be out of date if the unit came back.
    for (const unit of records.keys())
      if (snapshot.pins.has(unit) && !isHere(unit)) removeBackupRecord(unit);
    const units = unitsWithBackup(snapshot).filter(isHere);
    const times = { now: clock.now(), musterdStartedAt: this.#musterdStartedAt };
    for (const unit of units) {
      const duty = dueBackupDuty({ snapshot, machine, ...times }, unit, records.get(unit));
      if (duty !== null) await this.#start(snapshot, unit, duty);
      else if (records.get(unit)?.verifiedWeek) this.#lastStarts.delete(`verify ${unit}`);
    }
    return units
      .map((unit) => records.get(unit))
      .every((record) => record?.attempts === 0 && record.verifiedWeek > 0);
  }

  async #start(snapshot: ClusterSnapshot, unit: string, duty: BackupDuty): Promise<void> {
    const { clock, log } = this.#options;
    const key = `${duty} ${unit}`;
    if (clock.monotonic() - (this.#lastStarts.get(key) ?? -Infinity) < minPauseMs[duty]) return;
    const secret = `/run/credstore/${backupSecretIn(snapshot, snapshot.units.get(unit)?.project?.name)}`;
    if (!existsSync(secret)) return;
    if (duty === 'first-backup' && !(await hasFiles(backedUpDirectories(snapshot, unit)))) return;
    this.#lastStarts.set(key, clock.monotonic());
    const command =
      duty === 'verify'
        ? verifyCommand(unit, secret)
        : ['systemctl', 'start', '--no-block', backupUnitsOf(unit).job];
    const { status, errorText } = await runProgram(command, { timeoutMs: 60_000 });
    if (status === 0) log.info({ unit, duty }, 'started work on a backup');
    else log.warn({ unit, duty, reason: errorText }, 'cannot start work on a backup');
  }
}

async function hasFiles(directories: readonly string[]): Promise<boolean> {
  const lists = await Promise.all(directories.map((path) => readdir(path).catch(() => [])));
  return lists.some((names) => names.length > 0);
}

/** The job cannot do this, because each of its successes counts as a backup. */
function verifyCommand(unit: string, secret: string): string[] {
  const { job, timer } = backupUnitsOf(unit);
  const properties = [`EnvironmentFile=${secret}`, `PartOf=${timer}`, 'Nice=10'];
  const options = [
    '--collect',
    `--unit=muster-verify-${job}`,
    ...properties.map((each) => `-p${each}`),
  ];
  return ['systemd-run', ...options, '/bin/bash', script, '-', unit, 'verify'];
}
