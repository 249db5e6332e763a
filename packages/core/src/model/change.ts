import type { Revision } from './unit.ts';

/**
 * The rolling change of a template's instances, or of one unit, stored under `change/<name>`. The
 * leader writes it before the first turn, and removes it when the change is complete. Until then it
 * outlasts newer changes, so that the good files stay through a series of bad ones. If a failure
 * keeps it while other instances complete a change, their good files follow. The API only removes
 * failures, for `rollout retry`.
 */
export interface Change {
  /** The template, or the unit if it is no instance. */
  readonly name: string;
  /** unit → hash of its last good file. A unit is missing if no instance was up with its old file. */
  readonly good: ReadonlyMap<string, string>;
  /** The requests that have not been carried out completely, or not proven yet. */
  readonly requests: readonly RollingRequest[];
  /** At most one for each request. */
  readonly failures: readonly ChangeFailure[];
  /** For a global unit: the machines that have had their turn, and have not proven the change yet. */
  readonly trials: readonly string[];
  /** Invocation ids of crashed runs whose failure was lifted. Their states still name them. */
  readonly forgiven: readonly string[];
  readonly createRevision: Revision;
  readonly modRevision: Revision;
}

/** Units that were changed together. */
export interface RollingRequest {
  /** Their `Unit.rolling.id`. */
  readonly id: string;
  /** They are only restarted, with the file that they had before. */
  readonly isRestart?: true;
}

/**
 * - `failed`: the copy has failed, ended or flapped, or its start has failed.
 * - `unhealthy`: it has failed its check.
 * - `crashed`: it has crashed after it had been up for `MinReadySec=`.
 * - `vanished`: the machine of a global copy has vanished before that time.
 * - `companion`: a unit that was restarted together with it has failed.
 */
export const changeFailureCodes = [
  'failed',
  'unhealthy',
  'crashed',
  'vanished',
  'companion',
] as const;

/** The first copy that has failed with a change. While this is stored, no further one gets it. */
export interface ChangeFailure extends RollingRequest {
  /** The file with which the copy has failed. */
  readonly hash: string;
  readonly unit: string;
  readonly machine: string;
  /** Identifies the failed run in the journal of its machine. null: there is none. */
  readonly invocationId: string | null;
  readonly code: (typeof changeFailureCodes)[number];
  /** One phrase for people: `GET http://10.0.0.1:8080/up: 500, for 30s (CheckStartSec=)`. */
  readonly reason: string;
  /** The copies that go back to their last good file, or have done so. */
  readonly rolledBack: readonly { readonly unit: string; readonly machine: string }[];
}

/** A write of `change/<name>`. It is made only while the record has the mod revision `expect`. */
export interface ChangeWrite {
  readonly name: string;
  /** null removes the record. */
  readonly record: ChangeContent | null;
  /** 0: there is none. */
  readonly expect: Revision;
}

export type ChangeContent = Omit<Change, 'name' | 'createRevision' | 'modRevision'>;
