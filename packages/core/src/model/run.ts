import type { Revision } from './unit.ts';

/**
 * The known state of a run of a job with `Once=yes`:
 * - `open`: one machine may begin it, in one boot. It may have begun.
 * - `succeeded`, `failed`: the machine has reported this.
 * - `skipped`: a condition of the job's own file was not met, which finishes it as well.
 * - `lost`: the machine can no longer be asked. This counts as failed, until it reports after all.
 */
export const runOutcomes = ['open', 'succeeded', 'skipped', 'failed', 'lost'] as const;

/** One run of a job with `Once=yes`. The leader stores it before the machine may begin it. */
export interface Run {
  /** The revision of etcd from which the leader has decided the run. */
  readonly id: Revision;
  /** Identifies the part of the unit file that says what the job does. See `UnitFacts.jobContent`. */
  readonly content: string;
  /** The `Unit.rerun` that the run answers. 0: there was none. */
  readonly rerun: Revision;
  readonly machine: string;
  readonly bootId: string;
  readonly outcome: (typeof runOutcomes)[number];
  /** Only for a confined job: its `UnitFacts.ownContent`. Older versions did not store it. */
  readonly ownContent?: string;
}

/**
 * The runs of a job with `Once=yes`, stored under `runs/<unit>`. Only the leader writes the record.
 * It outlives the unit, so that a unit of the same name and content does not run again.
 */
export interface Runs {
  readonly unit: string;
  /** Oldest first. The last run of a content counts. Earlier ones stay while it is open or lost. */
  readonly runs: readonly Run[];
  readonly modRevision: Revision;
}

/**
 * How far a run has come on a machine. The agent sets `permitted`, and systemd goes on from there.
 * `withdrawn`: the agent has taken the permission back, so it is certain that the run never began.
 */
export const runStages = [
  'permitted',
  'begun',
  'succeeded',
  'skipped',
  'failed',
  'withdrawn',
] as const;

export type RunStage = (typeof runStages)[number];

export interface RunMark {
  /** The `id` of the run. */
  readonly run: Revision;
  readonly stage: RunStage;
}

/** Whether a run with this outcome, or in this stage, has finished the job. */
export function isJobDone(word: Run['outcome'] | RunStage | undefined): boolean {
  return word === 'succeeded' || word === 'skipped';
}

/** Says why a job with `Once=yes` counts as failed, and what to do. */
export function failedRunPhrase(
  unit: string,
  { outcome, machine }: Pick<Run, 'outcome' | 'machine'>,
  status: string | null = null,
): string {
  const what =
    outcome === 'lost'
      ? `its run was cut off on ${machine}, and may have done none, some or all of its work`
      : `its run has failed ${status === null ? `on ${machine}` : `(${status})`}`;
  return `${what}; with Once=yes only \`musterctl restart ${unit}\` runs it again`;
}
