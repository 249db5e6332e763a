import { skippedStartResult } from '@muster/core/interfaces/systemd';
import type { JobEnd, LoadedUnit } from '@muster/core/interfaces/systemd';
import type { JobType } from '../decide/unit-task.ts';
import type { Applier, ApplierOptions, MutableAgentState, AwaitedJob } from './applier.ts';
import type { CheckpointCache } from './checkpoints.ts';

/**
 * The end of a job is not reported if the connection to D-Bus was lost. If systemd lists no job for
 * the unit this long after the request, the job counts as done.
 */
const lostEndMs = 3_000;

/** Tracks the jobs that the agent has requested, and records their results in checkpoints. */
export class JobTracker {
  /** `MutableAgentState` describes this map and the next one. */
  readonly awaited = new Map<string, AwaitedJob>();
  readonly marksAtRequest: MutableAgentState['marksAtRequest'] = new Map();
  readonly #options: ApplierOptions;
  readonly #applier: Pick<Applier, 'couldNotStop'>;
  /** Jobs that have ended since the last complete pass. */
  readonly #ended: JobEnd[] = [];
  /** The job results that are already in the checkpoints. A failed pass leaves them in `#ended`. */
  readonly #recorded = new WeakSet<JobEnd>();

  constructor(options: ApplierOptions, applier: Pick<Applier, 'couldNotStop'>) {
    this.#options = options;
    this.#applier = applier;
  }

  add(end: JobEnd): void {
    this.#ended.push(end);
  }

  /** Returns the finished jobs that no pass has handled yet. */
  list(): readonly JobEnd[] {
    return [...this.#ended];
  }

  /**
   * Returns the finished jobs whose effect is visible in a list of units. A job that ended while
   * the list was being fetched is included if the agent awaits it and the list no longer shows it.
   * @param before - the result of `list` when the list of units was requested
   */
  shownIn(loaded: ReadonlyMap<string, LoadedUnit>, before: readonly JobEnd[]): readonly JobEnd[] {
    const isShown = ({ unit, type }: JobEnd): boolean =>
      this.awaited.get(unit)?.type === type && loaded.get(unit)?.job == null;
    const firstLate = this.#ended.findIndex((end, i) => i >= before.length && !isShown(end));
    return firstLate < 0 ? this.list() : this.#ended.slice(0, firstLate);
  }

  /** Drops the finished jobs that `shownIn` has returned, once a pass has handled them. */
  remove(handled: readonly JobEnd[]): void {
    this.#ended.splice(0, handled.length);
  }

  /** Writes the results of the jobs into their checkpoints, skipping those already recorded. */
  async record(ended: readonly JobEnd[], checkpoints: CheckpointCache): Promise<void> {
    for (const end of ended) {
      if (this.#recorded.has(end)) continue;
      await this.#recordEnd(end, checkpoints);
      this.#recorded.add(end);
    }
  }

  /** Records as done the jobs that have disappeared without a signal from systemd. */
  async recordLost(
    loaded: ReadonlyMap<string, LoadedUnit>,
    checkpoints: CheckpointCache,
  ): Promise<void> {
    const now = this.#options.clock.monotonic();
    for (const [unit, { since }] of this.awaited) {
      if (loaded.get(unit)?.job != null || now - since <= lostEndMs) continue;
      if (this.#ended.some((end) => end.unit === unit)) continue;
      await this.#recordEnd({ unit, result: 'done' }, checkpoints);
    }
  }

  /**
   * Forgets the failure of a job once its unit has run again, as the service of a timer does.
   * `systemctl reset-failed` is no run, and the result of a job with `Once=yes` always stays.
   */
  async recordLaterRuns(
    loaded: ReadonlyMap<string, LoadedUnit>,
    checkpoints: CheckpointCache,
  ): Promise<void> {
    const candidates = [...loaded.values()].filter(({ name, activeState }) => {
      const checkpoint = checkpoints.get(name);
      if (checkpoint?.pending !== null || checkpoint.run !== undefined) return false;
      if ([null, 'done', skippedStartResult].includes(checkpoint.jobResult)) return false;
      return checkpoint.jobInvocationId === undefined || activeState !== 'failed';
    });
    if (candidates.length === 0) return;
    for (const [unit, { invocationId }] of await this.#options.systemd.runs(candidates)) {
      const checkpoint = checkpoints.get(unit);
      if (checkpoint === null) continue;
      const { jobInvocationId, ...rest } = checkpoint;
      if (jobInvocationId === undefined)
        await checkpoints.keep({ ...rest, jobInvocationId: invocationId ?? '' });
      else if (invocationId !== null && invocationId !== jobInvocationId)
        await checkpoints.keep({ ...rest, jobResult: 'done' });
    }
  }

  async #recordEnd(
    { unit, type, result }: { unit: string; type?: JobType; result: string },
    checkpoints: CheckpointCache,
  ): Promise<void> {
    const { systemd, log } = this.#options;
    // The agent has requested another job since, which may have replaced this one.
    const awaited = this.awaited.get(unit);
    if (awaited !== undefined && type !== undefined && type !== awaited.type) return;
    const isStopped = type !== 'stop' || result === 'done' || result === 'canceled';
    if (awaited !== undefined && !isStopped) {
      this.#applier.couldNotStop(unit, awaited.revision, result);
    }
    const checkpoint = checkpoints.get(unit);
    // The start may have been refused because the machine had no lease then. Marking the unit as
    // fenced makes the agent start it again.
    const mayBeRefused = result === 'dependency' && checkpoint?.desiredState === 'launched';
    if (mayBeRefused) {
      await systemd.markFenced([unit]).catch((err: unknown) => {
        log.warn({ err, unit }, 'cannot record that the unit has to be started again');
      });
    }
    // After a canceled start the unit stays marked as fenced: the lease may have been lost
    // meanwhile.
    else if ((type === 'start' || type === 'restart') && result !== 'canceled') {
      // If the unit was fenced again since the start was requested, the newer mark stays.
      const mark = this.marksAtRequest.get(unit);
      if (mark !== null) await systemd.clearFenced(unit, mark);
    }
    if (checkpoint !== null && checkpoint.jobResult !== result) {
      await checkpoints.keep({ ...checkpoint, jobResult: result });
    }
    this.awaited.delete(unit);
  }
}
