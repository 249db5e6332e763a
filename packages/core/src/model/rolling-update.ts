import type { Assignment } from './assignment.ts';
import type { ErrorComparison } from './traffic.ts';
import type { Revision, Unit } from './unit.ts';

/**
 * The rolling update of a template's instances or of one unit, stored under `change/<name>`. The
 * leader writes it before the first turn, and removes it when the change is complete. Newer changes
 * reuse the record, so the last healthy versions survive a series of bad ones. If a failure keeps
 * the record alive while other instances complete a change, their last healthy versions are
 * updated. The API only removes failures, for `rollout retry`.
 */
export interface RollingUpdate {
  /** The name of the template, or of the unit if it is not an instance. */
  readonly name: string;
  /**
   * The hash of each unit's last healthy version. Missing if no instance was up with its old file.
   */
  readonly lastHealthy: ReadonlyMap<string, string>;
  /** The requests whose units are not all updated and available yet. */
  readonly requests: readonly RollingRequestGroup[];
  /** At most one for each request. */
  readonly failures: readonly ChangeFailure[];
  /** For a global unit, the machines that had their turn but whose copy is not yet available. */
  readonly trials: readonly string[];
  /** Invocation ids of crashes to ignore: their failure was cleared, but states still list them. */
  readonly forgiven: readonly string[];
  readonly createRevision: Revision;
  readonly modRevision: Revision;
}

/** One request that changed several units together as a rolling update. */
export interface RollingRequestGroup {
  /** The `Unit.rolling.id` that the units of this request share. */
  readonly id: string;
  /** The request only restarts the units, and does not change their file. */
  readonly isRestart?: true;
  /** Present if the units have `Strategy=blue-green`, and their new file needs a restart. */
  readonly stage?: BlueGreenStage;
  /** Present if the new file has `RouteErrorLimit=`, and needs a restart. */
  readonly errorCheck?: ErrorCheck;
}

export const errorCheckResults = ['pending', 'passed', 'too-few'] as const;

/** A check that has failed stays `pending`, so that a retry repeats it. */
export interface ErrorCheck {
  readonly result: (typeof errorCheckResults)[number];
  /** The final counts. Absent while it is pending. */
  readonly counts?: ErrorComparison | undefined;
}

/**
 * - `starting`: the old version gets the requests, while the surge copies start or after a failure.
 * - `switched`: the new version gets them, and the old processes stay for a switch back.
 * - `restarting`: the instances get the new file, and then take over from their surge copies.
 */
export const blueGreenStages = ['starting', 'switched', 'restarting'] as const;

export type BlueGreenStage = (typeof blueGreenStages)[number];

/**
 * - `failed`: the copy has failed, ended or flapped, or its start has failed.
 * - `unhealthy`: it has failed its check.
 * - `crashed`: it has crashed after it had been up for `MinReadySec=`.
 * - `vanished`: the machine of a global copy has vanished before that time.
 * - `companion`: a unit that was restarted together with it has failed.
 * - `errors`: its version has exceeded `RouteErrorLimit=`.
 */
export const changeFailureCodes = [
  'failed',
  'unhealthy',
  'crashed',
  'vanished',
  'companion',
  'errors',
] as const;

/** The first copy that failed in a rolling update. While it is stored, the change is halted. */
export interface ChangeFailure extends Omit<RollingRequestGroup, 'stage' | 'errorCheck'> {
  /** The hash of the unit file with which the copy failed. */
  readonly hash: string;
  readonly unit: string;
  readonly machine: string;
  /** Identifies the failed run in the journal of its machine. Null if there is none. */
  readonly invocationId: string | null;
  readonly code: (typeof changeFailureCodes)[number];
  /** A human-readable reason, like `GET http://10.0.0.1:8080/up: 500, for 30s (CheckStartSec=)`. */
  readonly reason: string;
  /** The copies that are being, or have been, rolled back to their last healthy version. */
  readonly rolledBack: readonly { readonly unit: string; readonly machine: string }[];
}

/** A compare-and-swap write of `change/<name>`. */
export interface ChangeWrite {
  readonly name: string;
  /** Null removes the record. */
  readonly record: RollingUpdateFields | null;
  /** The mod revision that the record must have, or 0 if it must not exist. */
  readonly expect: Revision;
}

export type RollingUpdateFields = Omit<RollingUpdate, 'name' | 'createRevision' | 'modRevision'>;

/** Whether the copy still waits for its turn in a rolling update, and so is not updated yet. */
export function waitsForTurn(unit: Unit, { hash, restarts }: Assignment): boolean {
  if (unit.rolling === undefined) return false;
  // A restart of all copies raises the shared counter above that of every machine. Restarts on
  // single machines do not wait for a turn.
  return hash !== unit.hash || restarts < unit.restarts;
}

/** Whether a rolling update restarts the unit: it is launched, or a loaded daemon that was running. */
export function takesTurns({
  desiredState,
  rolling,
}: Pick<Unit, 'desiredState' | 'rolling'>): boolean {
  if (rolling === undefined) return false;
  return desiredState === 'launched' || (desiredState === 'loaded' && rolling.isFileOnly !== true);
}
