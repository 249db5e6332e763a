import { backupSecretOf } from '@muster/core/data/backup-job';
import { backupUnitsOf } from '@muster/core/data/backup-names';
import { directoryContains } from '@muster/core/data/directories';
import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import type { AwaitedData, BackupGroup, GuardedData } from '@muster/core/model/backup-group';
import { backoffMs } from '@muster/core/runtime/backoff';
import { tryOrNull } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { isRunningOrChanging } from '../decide/predicates.ts';
import type { UnitInput, UnitTask } from '../decide/unit-task.ts';
import type { PreparationAttempt, PreparationStep, Provider } from './provider.ts';

/**
 * How a machine's data compare with the marker of earlier starts:
 * - `intact`: the directories are those that the marker names.
 * - `unmarked`: there are data but no marker, as after an upgrade or a copy by hand.
 * - `replaced`: another directory with data has taken the place of one that the marker names.
 * - `lost`: a directory that had data is gone, or an empty one has replaced it.
 * - `new`: there is neither a marker nor data.
 */
export type LocalDataState = 'intact' | 'unmarked' | 'replaced' | 'lost' | 'new';

/**
 * The answer of a storage. `unset` means that it was not asked, as if the project has none, and
 * `no-backup` that there is nobody to ask.
 */
export type StorageAnswer = 'empty' | 'snapshots' | 'silent' | 'unset' | 'no-backup';

/** The notes that a machine keeps on disk about each backup group, and each other unit with data. */
export interface StartMarkerStore {
  inspect(group: GuardedData): LocalDataState;
  /** Whether one of the directories is missing or empty. */
  lacksData(group: GuardedData): boolean;
  /** Whether the `replaced` directories are proven to be complete and current copies. */
  isCopy(group: BackupGroup): Promise<boolean>;
  /** Notes that the unit runs on its `intact` directories, which outdates all copies made so far. */
  markRunning(unit: string): void;
  /** Makes the present directories `intact`, and ends `isWaiting`. */
  markStarted(group: GuardedData): void;
  markWaiting(unit: string): void;
  isWaiting(unit: string): boolean;
  /** Notes the latest answer for a unit that starts empty. `empty` removes the note. */
  noteAnswer(unit: string, answer: StorageAnswer): void;
  notedAnswer(unit: string): StorageAnswer;
}

export interface StorageProbe {
  /** Whether the project's secret has reached this machine. */
  hasSecret(group: BackupGroup): boolean;
  /**
   * Asks for at most 30 s, and never rejects.
   * @param hasStarted - whether to ignore the snapshots of unchecked starts, such as this one
   */
  ask(group: BackupGroup, hasStarted: boolean, signal: AbortSignal): Promise<StorageAnswer>;
}

export interface EmptyStartOptions extends ClockAndLog {
  readonly markers: StartMarkerStore;
  readonly storage: StorageProbe;
  /** It is called only for a group that lacks its data. */
  readonly openView: () => Promise<Pick<ClusterView, 'snapshot'>>;
}

/** The job of the backup brings the secret, and is assigned a moment after the first member. */
const secretTimeoutMs = 30_000;

/**
 * Keeps units from starting without their data, if this machine has had some or there is a backup.
 * It also withholds their first unit files, so that no socket, timer or dependency starts them. The
 * members of a backup group wait together, and any other unit is a group of its own. A group that
 * has its data needs neither etcd nor the storage.
 */
export class EmptyStartGuard implements Provider {
  readonly controller = this;
  readonly #options: EmptyStartOptions;
  readonly #loop: ReconcileLoop;
  readonly #stopped = new AbortController();
  /** The units of this machine that belong to a group. */
  #members: readonly UnitInput[] = [];
  /** The groups that are held back, by `GuardedData.unit`. Each resolves when it may start. */
  readonly #holds = new Map<string, Promise<void>>();
  readonly #onWaiting = new Listeners();
  /** When to ask the storage again about each unchecked start, in ms on the boot clock. */
  readonly #retries = new Map<string, { readonly count: number; readonly at: number }>();

  constructor(options: EmptyStartOptions) {
    this.#options = options;
    this.#loop = new ReconcileLoop({
      clock: options.clock,
      pass: () => this.#updateMarkers(),
      resyncMs: 10_000,
      restMs: () => 1000,
      maxBackoffMs: 60_000,
      onFailure: (err) => options.log.warn({ err }, 'cannot update the start markers'),
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    await this.#loop.run(signal);
    this.#stopped.abort();
  }

  setUnits(units: readonly UnitInput[]): void {
    this.#members = units.filter(
      ({ assignment }) => assignment && isHolder(assignment) && groupIn(assignment),
    );
    if (this.#members.length > 0) this.#loop.kick();
  }

  setOfflineUnits(units: readonly UnitInput[]): void {
    this.setUnits(units);
  }

  mayBeNeeded(_text: string, unit: string): boolean {
    return this.#members.some((member) => member.unit === unit);
  }

  need({ unit, job }: UnitTask): PreparationStep | null {
    const input = this.#members.find((member) => member.unit === unit);
    const group = groupIn(input?.assignment);
    if (!input || !group || unit === backupUnitsOf(group.unit).job) return null;
    const mayBegin = job === 'start' || input.fileHash === null;
    if (job !== 'restart' && (!mayBegin || isRunningOrChanging(input.loaded))) return null;
    // After a failed read, the step reads again and reports the error.
    const state = tryOrNull(() => this.#options.markers.inspect(group));
    if (!this.#holds.has(group.unit) && (state === 'intact' || state === 'unmarked')) return null;
    return (attempt) => this.#holdBack(group.unit, attempt);
  }

  needForWritten(task: UnitTask): PreparationStep | null {
    return this.need(task);
  }

  async #holdBack(unit: string, { progress }: PreparationAttempt): Promise<void> {
    const report = (): void => {
      const isWaiting = this.#options.markers.isWaiting(unit);
      const awaitsData: AwaitedData = isWaiting ? { unit, needsRestore: true } : { unit };
      progress(isWaiting || this.#backupOf(unit) ? { awaitsData } : {});
    };
    const hold =
      this.#holds.get(unit) ?? this.#untilMayStart(unit).finally(() => this.#holds.delete(unit));
    this.#holds.set(unit, hold);
    report();
    await hold.finally(this.#onWaiting.add(report));
    progress({});
  }

  /** Also returns if the group has left this machine, or no longer needs its data. */
  async #untilMayStart(unit: string): Promise<void> {
    const { markers } = this.#options;
    for (let group = this.#groupOf(unit); group; group = this.#groupOf(unit)) {
      if (this.#hasData(group)) return markers.markStarted(group);
      const snapshot = await this.#readCluster(unit);
      const backup = this.#backupOf(unit);
      const hasVanished = this.#hasVanished(snapshot, group);
      const answer = backup && !hasVanished ? await this.#findBackup(snapshot, backup) : 'empty';
      this.#stopped.signal.throwIfAborted();
      if (this.#groupOf(unit) === undefined || this.#hasData(group)) return;
      // Snapshots that were seen once are not forgotten because the storage is down now.
      const hasSnapshots =
        answer === 'snapshots' || (answer !== 'empty' && markers.isWaiting(unit));
      if (!hasVanished && !hasSnapshots) {
        markers.noteAnswer(unit, answer);
        return markers.markStarted(group);
      }
      markers.markWaiting(unit);
      this.#onWaiting.call();
      await this.#untilChange(group);
    }
  }

  async #readCluster(unit: string): Promise<ClusterSnapshot> {
    const view = await this.#options.openView();
    const assignedAt = Math.max(...this.#revisionsOf(unit));
    while (view.snapshot().revision < assignedAt) await this.#sleep(50);
    return view.snapshot();
  }

  /**
   * The marker alone cannot tell. It vanishes with a wiped disk, and it outlasts a move, after which
   * a user may bring the unit back without its data.
   */
  #hasVanished({ machineData }: ClusterSnapshot, group: GuardedData): boolean {
    const { markers } = this.#options;
    const machine = this.#assignmentsOf(group.unit)[0]?.machine ?? '';
    const paths = (machineData.get(machine)?.filled ?? [])
      .map(({ directory }) => directory)
      .filter((filled) =>
        group.paths.some((own) => directoryContains(filled, own) || directoryContains(own, filled)),
      );
    if (paths.length === 0) return false;
    return markers.inspect(group) === 'lost' || markers.lacksData({ unit: group.unit, paths });
  }

  async #findBackup(
    { timers, credentials }: ClusterSnapshot,
    group: BackupGroup,
  ): Promise<StorageAnswer> {
    const { storage, clock } = this.#options;
    const { signal } = this.#stopped;
    if (timers.get(backupUnitsOf(group.unit).timer)?.lastSuccess !== undefined) return 'snapshots';
    if (!credentials.has(backupSecretOf(group))) return 'unset';
    const deadline = clock.monotonic() + secretTimeoutMs;
    while (!storage.hasSecret(group)) {
      if (clock.monotonic() > deadline) return 'silent';
      await this.#sleep(50);
    }
    return storage.ask(group, false, signal);
  }

  /**
   * Waits for a restore, for the return of a disk, or for a new assignment. Other data that appear
   * do not end the wait, because somebody may still be copying them.
   */
  async #untilChange(group: GuardedData): Promise<void> {
    const before = this.#revisionsOf(group.unit).join();
    while (this.#revisionsOf(group.unit).join() === before) {
      if (this.#options.markers.inspect(group) === 'intact') return;
      await this.#sleep(500);
    }
  }

  async #updateMarkers(): Promise<void> {
    const { markers, log } = this.#options;
    for (const { unit, assignment, loaded } of this.#members) {
      const group = groupIn(assignment);
      const backup = assignment?.backup;
      if (group?.unit !== unit || this.#holds.has(unit)) continue;
      const state = markers.inspect(group);
      if (backup === undefined) {
        // Such a unit stays reported until its data are back, or muster starts it on the new ones.
        const isDoubtful =
          state === 'replaced' || (state === 'lost' && isRunningOrChanging(loaded));
        const isReported = isDoubtful && !this.#hasStoppedMember(unit);
        markers.noteAnswer(unit, isReported ? 'no-backup' : 'empty');
        if (isReported) continue;
      }
      if (state === 'lost' || (state === 'new' && !isRunningOrChanging(loaded))) continue;
      // systemd creates a deleted directory again when it starts a unit by itself.
      if (backup && state === 'replaced' && !this.#hasStoppedMember(unit)) {
        const isCopy = await markers.isCopy(backup);
        // A restore may have marked the data meanwhile.
        if (markers.inspect(group) !== 'replaced') continue;
        if (!isCopy) markers.noteAnswer(unit, 'unset');
      }
      markers.markStarted(group);
      if (isRunningOrChanging(loaded)) markers.markRunning(unit);
      if (backup === undefined) continue;
      this.#askAgain(backup).catch((err: unknown) =>
        log.warn({ err, unit }, 'cannot note the answer of the storage'),
      );
    }
  }

  /** Finds out afterwards whether an unchecked start has left snapshots aside. */
  async #askAgain(group: BackupGroup): Promise<void> {
    const { markers, storage, clock } = this.#options;
    const { unit } = group;
    if (markers.notedAnswer(unit) === 'empty') return void this.#retries.delete(unit);
    const { count = 1, at = 0 } = this.#retries.get(unit) ?? {};
    if (clock.monotonic() < at || !storage.hasSecret(group)) return;
    this.#retries.set(unit, { count, at: Infinity });
    const answer = await storage.ask(group, true, this.#stopped.signal);
    const pauseMs = backoffMs(count, 10_000, 300_000);
    this.#retries.set(unit, { count: count + 1, at: clock.monotonic() + pauseMs });
    // A restore may have removed the note meanwhile.
    const noted = markers.notedAnswer(unit);
    if (noted === 'empty' || this.#stopped.signal.aborted) return;
    if (answer !== 'silent' || noted === 'unset') markers.noteAnswer(unit, answer);
  }

  /** Whether a user or a reboot has stopped a member, as one does to replace its data by hand. */
  #hasStoppedMember(unit: string): boolean {
    return this.#members
      .filter(({ assignment }) => groupIn(assignment)?.unit === unit)
      .some(
        ({ checkpoint }) =>
          checkpoint === null || (checkpoint.wasStarted && checkpoint.desiredState === 'loaded'),
      );
  }

  #hasData(group: GuardedData): boolean {
    const state = this.#options.markers.inspect(group);
    return state !== 'lost' && state !== 'new';
  }

  #groupOf(unit: string): GuardedData | undefined {
    return groupIn(this.#assignmentsOf(unit)[0]);
  }

  #backupOf(unit: string): BackupGroup | undefined {
    return this.#assignmentsOf(unit)[0]?.backup;
  }

  #revisionsOf(unit: string): number[] {
    return this.#assignmentsOf(unit).map(({ modRevision }) => modRevision);
  }

  #assignmentsOf(unit: string) {
    return this.#members.flatMap(({ assignment }) =>
      assignment && groupIn(assignment)?.unit === unit ? assignment : [],
    );
  }

  async #sleep(ms: number): Promise<void> {
    await this.#options.clock.sleep(ms, this.#stopped.signal);
    this.#stopped.signal.throwIfAborted();
  }
}

function groupIn(assignment: Assignment | null | undefined): GuardedData | undefined {
  if (assignment?.directories === undefined) return assignment?.backup;
  return { unit: assignment.unit, paths: assignment.directories };
}
