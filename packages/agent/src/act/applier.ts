import type { Systemd } from '@muster/core/interfaces/systemd';
import { isOnceJobDone } from '@muster/core/model/job-run';
import { backoffMs } from '@muster/core/runtime/backoff';
import {
  HostUnitError,
  ImagePullError,
  MusterError,
  StoreUnavailableError,
  SystemdUnavailableError,
} from '@muster/core/runtime/errors';
import { groupBy } from '@muster/core/runtime/group-by';
import type { ClockAndLog, Log } from '@muster/core/runtime/log';
import type { TasksByReadiness } from '../decide/hold-back.ts';
import { checkpointBeforeJob } from '../decide/plan.ts';
import { problemFromError } from '../decide/states.ts';
import type { AssignmentProblem } from '../decide/states.ts';
import type { JobType, UnitTask } from '../decide/unit-task.ts';
import type { CheckpointCache } from './checkpoints.ts';
import { recordMissedRuns } from './missed-runs.ts';
import type { AgentObserver } from './observer.ts';

/** Closes the ports that the unit files and `Ports=auto` of this machine have. */
export interface UnitFirewall {
  /** Resolves when the rules are current, or cannot be made so. Never rejects. */
  closePorts(): Promise<void>;
  /** Brings the rules up to date in the background. */
  changed(): void;
}

export interface ApplierOptions extends ClockAndLog {
  readonly systemd: Systemd;
  readonly observer?: Pick<AgentObserver, 'taskEnded'>;
  readonly firewall?: UnitFirewall | undefined;
}

/** A job that this process has requested and that has not ended yet, as far as it knows. */
export interface AwaitedJob {
  readonly type: JobType;
  /** The time of the request, in ms on the boot clock. */
  readonly since: number;
  /** The mod revision of the assignment that caused the job, or 0 if there was none. */
  readonly revision: number;
}

/** The agent's mutable state, which the applier updates while it carries out tasks. */
export interface MutableAgentState {
  readonly checkpoints: CheckpointCache;
  /** The hash of each unit file that muster has on disk, by unit name. */
  readonly files: Map<string, string>;
  /** Returns whether the assignments behind the tasks are still valid. */
  readonly isLeaseValid: () => boolean;
  /** Called with the units that are about to be stopped or restarted. Never rejects. */
  readonly beforeStops?: (units: readonly string[]) => Promise<void>;
  /** The latest job of each unit, until that job has ended. */
  readonly awaited: Map<string, AwaitedJob>;
  /**
   * Each unit's value in `Systemd.fenced` when its latest job was requested, or null if it had
   * none. The entry is kept if the request gets no response, because systemd may have accepted it.
   */
  readonly marksAtRequest: Map<string, number | null>;
}

export interface ApplyResult {
  /** The number of tasks that were done without a job. No event will report their effect. */
  readonly doneWithoutJob: number;
  readonly failed: number;
  /** The units that were started again because they were found down. */
  readonly healed: readonly string[];
}

/** The retry backoff is reset after this time without a failure. */
const forgetMs = 10 * 60_000;

/** The backoff of a unit, which keeps the agent from retrying a failed task at once. */
interface Delay {
  readonly failures: number;
  /** The earliest time for the retry, in ms on the boot clock. */
  readonly until: number;
  /** The mod revision of the failed assignment, or 0 if none. A newer one is tried at once. */
  readonly revision: number;
  readonly untilIfDown: number;
}

const longestDelayIfDownMs = 60_000;

/** The task cannot be carried out on this machine. `message` is shown to the user. */
class RefusedHere extends MusterError {
  readonly code = 'refused-here';
}

/**
 * Carries out tasks: first it writes and removes unit files, then it reloads systemd at most once,
 * then it requests all jobs.
 *
 * If a step of a task fails, the rest of that task waits for the next attempt. Other units are not
 * affected. A stop is requested even if other steps have failed, because the unit to stop may be
 * the one that has filled the disk.
 */
export class Applier {
  readonly #options: ApplierOptions;
  readonly #delays = new Map<string, Delay>();
  readonly #problems = new Map<string, AssignmentProblem>();
  /** The units that systemd could not stop. Their problem is cleared once they are down. */
  readonly #unstopped = new Set<string>();

  constructor(options: ApplierOptions) {
    this.#options = options;
  }

  /** Returns the units for which an assignment could not be carried out, and why. */
  get problems(): ReadonlyMap<string, AssignmentProblem> {
    return this.#problems;
  }

  /**
   * Returns whether the agent still has to wait before it tries this assignment again.
   * @param isDown - whether the unit has a file on this machine, but does not run. The long backoff
   * of a failed pull must not keep an old version down that could start.
   */
  isDelayed(unit: string, revision: number, isDown: boolean): boolean {
    const delay = this.#delays.get(unit);
    if (delay?.revision !== revision) return false;
    return this.#options.clock.monotonic() < (isDown ? delay.untilIfDown : delay.until);
  }

  /** Cancels the backoff of all units that have a problem, because its cause may be gone. */
  retryNow(): void {
    for (const unit of this.#problems.keys()) this.#delays.delete(unit);
  }

  /** Forgets the failures of all but the given units. The others have left this machine. */
  keepOnly(units: Pick<ReadonlySet<string>, 'has'>): void {
    for (const unit of this.#delays.keys()) if (!units.has(unit)) this.#delays.delete(unit);
    for (const unit of this.#problems.keys()) if (!units.has(unit)) this.#problems.delete(unit);
  }

  /**
   * Records that systemd accepted a stop but could not stop the unit, like a mount that is in use.
   * If the unit still has to end, the agent requests the stop again after a delay.
   */
  couldNotStop(unit: string, revision: number, result: string): void {
    this.#delay({ unit, revision }, 500, 30_000);
    const text = `systemd could not stop it (${result})`;
    this.#problems.set(unit, { text, revision, isUnstopped: true });
    this.#unstopped.add(unit);
  }

  /** Removes the problems of units that could not be stopped and have ended since. */
  forgetEnded(isUnitUp: (unit: string) => boolean): void {
    for (const unit of this.#unstopped) {
      if (isUnitUp(unit)) continue;
      this.#unstopped.delete(unit);
      this.#problems.delete(unit);
    }
  }

  /** Returns whether any task waits for its next attempt. */
  hasDelays(): boolean {
    const now = this.#options.clock.monotonic();
    return this.#delays.values().some(({ until }) => until > now);
  }

  /**
   * Records the errors of blocked tasks, and clears a waiting unit's problem if it belongs to an
   * earlier assignment. Returns whether there is something new to publish.
   */
  postpone({ waiting, failed }: TasksByReadiness): boolean {
    const outdated = waiting.filter(
      ({ unit, revision }) => (this.#problems.get(unit)?.revision ?? revision) !== revision,
    );
    for (const { unit } of outdated) this.#problems.delete(unit);
    for (const { task, error } of failed) {
      this.#fail(task, error);
      this.#options.observer?.taskEnded(task.job ?? 'none', 'failed');
    }
    return outdated.length + failed.length > 0;
  }

  async apply(tasks: readonly UnitTask[], state: MutableAgentState): Promise<ApplyResult> {
    const failed = new Set<string>();
    const attempt = async (task: UnitTask, step: () => Promise<void>): Promise<void> => {
      try {
        assertLeaseValid(task, state);
        await step();
      } catch (error) {
        failed.add(task.unit);
        this.#fail(task, error);
      }
    };
    const each = (step: (task: UnitTask) => Promise<void>, some = tasks): Promise<void[]> =>
      Promise.all(
        some.map(async (task) => {
          if (!failed.has(task.unit)) await attempt(task, () => step(task));
        }),
      );
    await each((task) => this.#write(task, state));
    await each((task) => this.#remove(task, state));
    const { firewall } = this.#options;
    const mayListen = ({ write, job }: UnitTask) => write !== null || (job ?? 'stop') !== 'stop';
    if (firewall !== undefined && tasks.some(mayListen)) await firewall.closePorts();
    await this.#reload(tasks, state, failed, attempt);
    await each((task) => this.#mark(task));
    // This comes before all jobs, because that of another unit may start the timer too.
    await each(
      async ({ unit, catchUp }) => catchUp && recordMissedRuns(this.#options, unit, catchUp),
    );
    const isIncomplete = new Set(failed);
    const ending = tasks.filter(
      (t) => t.job === 'stop' || (t.job === 'restart' && !failed.has(t.unit)),
    );
    if (ending.length > 0) await state.beforeStops?.(ending.map(({ unit }) => unit));
    const runs = await this.#runsBefore(
      ending.filter((t) => t.job === 'restart' || t.restartsLater),
    );
    // Read the fenced units only now: the lease may have been lost and regained in the meantime.
    const fenced = await this.#options.systemd.fenced();
    const request = (task: UnitTask) => this.#job(task, state, fenced, runs.get(task.unit));
    for (const some of inRequestOrder(tasks)) await each(request, some);
    const stops = tasks.filter(({ job, unit }) => job === 'stop' && isIncomplete.has(unit));
    // These stops do not save the task's checkpoint, because its other steps have failed.
    const stop = (task: UnitTask) => this.#job({ ...task, checkpoint: null }, state, fenced);
    await Promise.all(stops.map((task) => attempt(task, () => stop(task))));
    for (const task of tasks) {
      const isFailed = failed.has(task.unit);
      if (!isFailed) this.#succeed(task);
      this.#options.observer?.taskEnded(task.job ?? 'none', isFailed ? 'failed' : 'done');
    }
    const done = tasks.filter(({ unit }) => !failed.has(unit));
    logTasks(this.#options.log, done);
    const doneWithoutJob = done.filter((t) => t.job === null).length;
    const healed = done.filter((t) => t.isHealing).map((t) => t.unit);
    return { doneWithoutJob, failed: failed.size, healed };
  }

  async #write(task: UnitTask, state: MutableAgentState): Promise<void> {
    if (task.write === null) return;
    const { text } = task;
    if (text === undefined) throw new RefusedHere(`its unit file ${task.write} is missing in etcd`);
    const written = await this.#options.systemd.writeFile(task.unit, {
      hash: task.write,
      text,
      ...(task.epoch === null ? {} : { epoch: task.epoch }),
    });
    if (written.type === 'refused') throw new RefusedHere(written.reason);
    state.files.set(task.unit, task.write);
  }

  /** Sets a `Once=yes` job's mark. This follows the reload, so no old file can use the permit. */
  async #mark({ unit, mark }: UnitTask): Promise<void> {
    if (mark === undefined) return;
    const { systemd } = this.#options;
    // After an undo, systemd still remembers the failure of the other version of the job.
    if (isOnceJobDone(mark?.stage)) await systemd.resetFailed(unit);
    await systemd.setRunMark(unit, mark);
  }

  async #remove(task: UnitTask, state: MutableAgentState): Promise<void> {
    if (!task.remove) return;
    await this.#options.systemd.resetFailed(task.unit);
    await this.#forget(task.unit, state);
  }

  async #forget(unit: string, state: MutableAgentState): Promise<void> {
    await this.#options.systemd.removeFile(unit);
    state.files.delete(unit);
    await state.checkpoints.remove(unit);
    state.awaited.delete(unit);
    state.marksAtRequest.delete(unit);
  }

  /**
   * Reloads systemd if it has to read changed unit files or links. After a removal this is needed
   * only if something keeps the unit loaded.
   */
  async #reload(
    tasks: readonly UnitTask[],
    state: MutableAgentState,
    failed: ReadonlySet<string>,
    attempt: (task: UnitTask, step: () => Promise<void>) => Promise<void>,
  ): Promise<void> {
    const { systemd } = this.#options;
    const concerned = tasks.filter((task) => task.reload && state.files.has(task.unit));
    const removed = tasks.filter((task) => task.remove);
    if (removed.length > 0) {
      const loaded = new Map((await systemd.listUnits()).map((u) => [u.name, u.loadState]));
      concerned.push(...removed.filter((task) => loaded.get(task.unit) === 'loaded'));
    }
    const areLinksNew = systemd.needsReload();
    if (areLinksNew) concerned.push(...tasks.filter((task) => task.write !== null || task.remove));
    const toReload = [...new Set(concerned)].filter(({ unit }) => !failed.has(unit));
    if (toReload.length === 0 && !areLinksNew) return;
    const reloading = systemd.reload();
    // If no task needs this reload, its failure fails the whole pass.
    if (toReload.length === 0) await reloading;
    await Promise.all(toReload.map((task) => attempt(task, () => reloading)));
  }

  /** Returns each unit's invocation id before its restart. Without it, a crash may repeat that. */
  async #runsBefore(restarts: readonly UnitTask[]): Promise<ReadonlyMap<string, string>> {
    const { systemd, log } = this.#options;
    const units = restarts.map(({ unit }) => unit);
    if (units.length === 0) return new Map();
    try {
      const runs = await systemd.runs(await systemd.findUnits(units));
      return new Map(units.map((unit) => [unit, runs.get(unit)?.invocationId ?? '']));
    } catch (err) {
      log.debug({ err }, 'cannot read the runs of the units that are to be restarted');
      return new Map();
    }
  }

  async #job(
    task: UnitTask,
    state: MutableAgentState,
    fenced: ReadonlyMap<string, number>,
    runBefore?: string,
  ): Promise<void> {
    if (task.remove) return;
    const { checkpoints } = state;
    if (task.job !== null) {
      if (!task.isHealing) checkpoints.noteOrder(task.unit, task.job);
      const before = checkpointBeforeJob(checkpoints.get(task.unit), task, runBefore);
      if (before !== null)
        await (task.job === 'stop' ? checkpoints.keep(before) : checkpoints.save(before));
      const since = this.#options.clock.monotonic();
      state.awaited.set(task.unit, { type: task.job, since, revision: task.revision });
      state.marksAtRequest.set(task.unit, fenced.get(task.unit) ?? null);
      try {
        assertLeaseValid(task, state);
        await this.#requestJob(task);
      } catch (error) {
        state.awaited.delete(task.unit);
        // The host now has its own unit of this name, so remove only muster's data and stop
        // nothing.
        if (error instanceof HostUnitError && task.revision === 0)
          return this.#forget(task.unit, state);
        throw error;
      }
    }
    if (task.setsEpoch && task.epoch !== null)
      await this.#options.systemd.setEpoch(task.unit, task.epoch);
    if (task.checkpoint === null) return;
    // A task without a job keeps the deadline of a drain that is in progress.
    const leavesUntil = task.job === null ? checkpoints.get(task.unit)?.leavesUntil : undefined;
    const next = leavesUntil === undefined ? task.checkpoint : { ...task.checkpoint, leavesUntil };
    await checkpoints.keep(next);
  }

  async #requestJob(task: UnitTask): Promise<void> {
    const { job, unit, epoch, resetsFailed, stopsAlone, onlyResumes } = task;
    const { systemd } = this.#options;
    if (resetsFailed) await systemd.resetFailed(unit);
    if (job === 'stop') return systemd.stop(unit, stopsAlone);
    if (epoch !== null) await systemd.setEpoch(unit, epoch);
    await (job === 'restart' && !onlyResumes ? systemd.restart(unit) : systemd.start(unit));
  }

  #succeed(task: UnitTask): void {
    const { unit, job, write, remove } = task;
    if (task.isHealing) this.#delay(task, 1_000, 60_000);
    // A stop keeps its backoff until it is known whether the unit has really ended.
    else if ((job !== null && job !== 'stop') || write !== null || remove) {
      this.#delays.delete(unit);
    }
    this.#problems.delete(unit);
    this.#unstopped.delete(unit);
  }

  /** Sets the unit's backoff, which doubles with each failure in a row. Returns it in ms. */
  #delay(
    { unit, revision }: Pick<UnitTask, 'unit' | 'revision'>,
    firstMs: number,
    longestMs: number,
  ): number {
    const now = this.#options.clock.monotonic();
    const before = this.#delays.get(unit);
    const isInARow = before?.revision === revision && now - before.until < forgetMs;
    const failures = isInARow ? before.failures + 1 : 1;
    const delayMs = backoffMs(failures, firstMs, longestMs);
    const untilIfDown = now + Math.min(delayMs, longestDelayIfDownMs);
    this.#delays.set(unit, { failures, revision, until: now + delayMs, untilIfDown });
    return delayMs;
  }

  #fail(task: UnitTask, error: unknown): void {
    const { log } = this.#options;
    const delayMs = this.#delay(task, 500, longestDelayMs(error));
    const isOutage =
      error instanceof SystemdUnavailableError || error instanceof StoreUnavailableError;
    const isLogged =
      error instanceof RefusedHere && this.#problems.get(task.unit)?.text === error.message;
    // An outage of systemd or etcd is not published as a problem of the unit.
    if (!isOutage) this.#problems.set(task.unit, problemFromError(error, task.revision));
    if (isLogged) return;
    log.warn(
      { err: error, unit: task.unit, reason: task.reason, delayMs },
      'cannot carry out a task for a unit now',
    );
  }
}

function longestDelayMs(error: unknown): number {
  // A refusal is cheap to repeat, and whoever has removed its cause applies again at once.
  if (error instanceof RefusedHere) return 500;
  // Registries limit the pulls of each address, and count those that fail.
  return error instanceof ImagePullError ? 10 * 60_000 : 30_000;
}

/**
 * Sockets go first, because systemd refuses to start one whose service has started. Units that only
 * resume go last, or they would start a dependency just before its restart.
 */
function inRequestOrder(tasks: readonly UnitTask[]): UnitTask[][] {
  const { sockets, others, resuming } = Object.groupBy(tasks, ({ unit, onlyResumes }) => {
    if (unit.endsWith('.socket')) return 'sockets';
    return onlyResumes ? 'resuming' : 'others';
  });
  return [sockets, others, resuming].filter((some) => some !== undefined);
}

/**
 * Throws if the lease has ended since the task was decided, as after a suspend. Another machine may
 * have the unit by now.
 */
function assertLeaseValid(
  { isHealing, hasBegun, needsLease }: UnitTask,
  { isLeaseValid }: MutableAgentState,
): void {
  if ((isHealing && !needsLease) || hasBegun === true || isLeaseValid()) return;
  throw new StoreUnavailableError('the lease of this machine has ended since the task was decided');
}

/** If more tasks than this are alike, they share one log line, which makes big launches cheaper. */
const maxLines = 20;

/** Logs the tasks that were carried out. */
export function logTasks(log: Pick<Log, 'info'>, tasks: readonly UnitTask[]): void {
  const kinds = groupBy(tasks, (t) => `${t.job} ${t.reason} ${t.write !== null} ${t.remove}`);
  for (const alike of kinds.values()) {
    const [{ job, reason, write, remove }] = alike;
    const details = { job, reason, wrote: write !== null, removed: remove };
    const units = alike.map(({ unit }) => unit);
    if (units.length > maxLines) log.info({ units, ...details }, 'carried out a task for units');
    else for (const unit of units) log.info({ unit, ...details }, 'carried out a task for a unit');
  }
}
