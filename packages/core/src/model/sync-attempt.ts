import type { Revision } from './unit.ts';

/** What a sync can report. `attemptFate` says what follows from it. */
export const attemptSteps = [
  'fetching',
  'building',
  'applied',
  'held',
  'fetch-failed',
  'files-refused',
  'plan-refused',
  'build-failed',
] as const;
export type AttemptStep = (typeof attemptSteps)[number];

export const commitPhases = [
  'waiting',
  'fetching',
  'building',
  'rolling-out',
  'deployed',
  'held',
  'refused',
  'failed',
] as const;
export type CommitPhase = (typeof commitPhases)[number];

/** How many characters of a build's log are stored. The end is kept. */
export const maxAttemptLogLength = 128 * 1024;
export const maxAttemptErrorLength = 8 * 1024;

/**
 * What the sync of a timer has done with the latest commit that it has found. It is stored under
 * `attempt/<project>`, because the project's own record does not exist before its first revision.
 */
export interface SyncAttempt {
  readonly project: string;
  /** The service that syncs. */
  readonly unit: string;
  /** The full id. The next three fields are absent until the commit is fetched. */
  readonly commit: string;
  readonly subject?: string;
  readonly author?: string;
  /** The commit date, in ms since the epoch. */
  readonly committedAt?: number;
  /** `retry` is set by `rollout retry`, and stays until the next sync reports. */
  readonly step: AttemptStep | 'retry';
  /** When the commit reached this step, in ms since the epoch. */
  readonly since: number;
  readonly run: SyncRun;
  /** The etcd revision at which a sync first reported this commit. */
  readonly seenAt: Revision;
  /** How often `rollout retry` was used for this commit. */
  readonly retries: number;
  /** The step at which this commit has failed last. It stays while a sync tries again by itself. */
  readonly failedStep?: AttemptStep;
  /** The create revision of the last undo that `rollout retry` has released. */
  readonly releasedUndo?: Revision;
  /** Whether the sync had only the rights of the project's deployers, who may then read `error`. */
  readonly isByDeployer: boolean;
  /** What the sync has printed about its failure. It may quote values. */
  readonly error: string;
  /** The output of the build. */
  readonly log: string;
  readonly modRevision: Revision;
}

/** One run of a sync's service. */
export interface SyncRun {
  readonly machine: string;
  readonly invocationId: string;
  /** A time shortly after its start, in ms since the epoch by that machine's clock. */
  readonly at: number;
  /** The etcd revision that it has read before it asked git for the head. It orders the runs. */
  readonly revision: Revision;
}
