import type { Revision } from './unit.ts';

/**
 * The outcomes of a run of a job with `Once=yes`:
 * - `open`: one machine may begin the run, in one boot, and may have done so.
 * - `succeeded`, `failed`: the machine has reported this result.
 * - `skipped`: a condition in the job's own file was not met, which also finishes the job.
 * - `lost`: the machine is gone. This counts as failed, unless it reports a result after all.
 */
export const jobRunOutcomes = ['open', 'succeeded', 'skipped', 'failed', 'lost'] as const;

/** One run of a job with `Once=yes`. The leader stores it before the machine may begin it. */
export interface JobRun {
  /** The etcd revision of the snapshot from which the leader decided to start the run. */
  readonly id: Revision;
  /** A hash of the options that define what the job does. See `UnitEventFields.jobContent`. */
  readonly content: string;
  /** The `Unit.rerun` request that caused this run, or 0 if there was none. */
  readonly rerun: Revision;
  readonly machine: string;
  readonly bootId: string;
  readonly outcome: (typeof jobRunOutcomes)[number];
  /** Only for a confined job: its `UnitEventFields.ownContent`. Runs stored up to 0.2.0 lack it. */
  readonly ownContent?: string;
}

/**
 * The runs of a job with `Once=yes`, stored under `runs/<unit>`. Only the leader writes the record.
 * It outlives the unit, so that a unit of the same name and content does not run again.
 * Only a destroy with `RevisionContent.forgetsRuns` removes it.
 */
export interface JobRuns {
  readonly unit: string;
  /**
   * The runs, oldest first. For each version of the job (`content`) the latest run counts. Earlier
   * runs of that version are kept while the latest is open or lost.
   */
  readonly runs: readonly JobRun[];
  readonly modRevision: Revision;
}

/**
 * The progress of a `Once=yes` run on its machine. The agent sets `permitted`, and systemd advances
 * the stage. `withdrawn` means that the agent revoked the permission, so the run never began.
 */
export const jobRunStages = [
  'permitted',
  'begun',
  'succeeded',
  'skipped',
  'failed',
  'withdrawn',
] as const;

export type JobRunStage = (typeof jobRunStages)[number];

export interface JobRunMark {
  /** The id of the run, as stored in `runs/<unit>`. */
  readonly run: Revision;
  readonly stage: JobRunStage;
}

/** Whether a run with this outcome, or in this stage, has finished the job. */
export function isOnceJobDone(word: JobRun['outcome'] | JobRunStage | undefined): boolean {
  return word === 'succeeded' || word === 'skipped';
}

/** Says why a job with `Once=yes` counts as failed, and what to do. */
export function describeFailedJobRun(
  unit: string,
  { outcome, machine }: Pick<JobRun, 'outcome' | 'machine'>,
  status: string | null = null,
): string {
  const what =
    outcome === 'lost'
      ? `its run was cut off on ${machine}, and may have done none, some or all of its work`
      : `its run has failed ${status === null ? `on ${machine}` : `(${status})`}`;
  return `${what}; with Once=yes only \`musterctl restart ${unit}\` runs it again`;
}
