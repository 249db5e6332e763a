import { formatBytes } from '../text/quantities.ts';
import type { AwaitedData } from './backup-group.ts';
import type { HealthCheckState, Crash } from './check-state.ts';
import type { ProcessExit } from './exit-status.ts';
import type { JobRunMark } from './job-run.ts';
import type { TimerState } from './timer.ts';
import type { DesiredState, Revision } from './unit.ts';

/**
 * The state of a unit on one machine, as its agent reports it. Stored under
 * `state/<machine>/<unit>` on the machine's lease, so that it disappears with the machine.
 */
export interface UnitState {
  readonly unit: string;
  readonly machine: string;
  /** The three state fields have systemd's values, as in org.freedesktop.systemd1(5). */
  readonly loadState: string;
  readonly activeState: string;
  readonly subState: string;
  /**
   * How the last run ended:
   * - systemd's `Result`: `success`, `exit-code`, `signal`, …
   * - the result of the start job, if that never ran the unit: `dependency`, `skipped`, …
   * - `unknown`, if the unit ended while musterd was not running.
   * - null, if the unit was not started in this boot or is still starting. Also for a target or
   *   slice that is up, because these types have no result.
   */
  readonly result: string | null;
  /** An unmet condition has skipped the last start. `result` does not show this: it is `success`. */
  readonly isSkipped?: true;
  /** The copy was stopped because its machine lost the lease, and the agent will start it again. */
  readonly isFenced?: true;
  /** How the process that made a service fail has ended. Absent if none did, or it is not known. */
  readonly exit?: ProcessExit;
  /**
   * How often the unit was restarted within 10 minutes without a request. Present only for a
   * flapping unit: one with at least 5 such restarts. The number is as of this report and is not
   * kept up to date.
   */
  readonly flapping?: number;
  /** Only while a unit with a check is active. */
  readonly check?: HealthCheckState;
  /** The last run that has crashed since muster started the unit with this file. */
  readonly crash?: Crash;
  /**
   * The copy is not up, but has been up on this machine, perhaps in an earlier boot. Set only for a
   * service whose time limits allow a start of more than `stalledStartMs`.
   */
  readonly wasUp?: true;
  /** Set while the copy stops, if a proxy was still using it when the drain timeout expired. */
  readonly cutsRequests?: true;
  /** The port that the machine has given the copy for `Ports=auto`. */
  readonly port?: number;
  /** Only for a job with `Once=yes`: the progress of its latest run on this machine. */
  readonly mark?: JobRunMark;
  /** Present for every timer unit. */
  readonly timer?: TimerState;
  /** Present if the copy is kept from before a restore. It may then have no assignment here. */
  readonly kept?: KeptUnitInfo;
  /** Only while a Quadlet container is active, once podman has answered. */
  readonly container?: RunningContainer;
  /** The image that has to be pulled before the agent carries out the assignment. */
  readonly pulling?: string;
  /**
   * The files that have to be fetched before the agent carries out the assignment. `path` is their
   * destination, or a relative host path. The byte counts may be a few seconds old.
   */
  readonly fetching?: {
    readonly path: string;
    readonly bytes: number;
    readonly totalBytes: number;
  };
  /** Present while the agent holds the assignment back, because the machine lacks the data. */
  readonly awaitsData?: AwaitedData;
  /** Why the agent refused or failed to carry out the assignment, as one sentence, or null. */
  readonly problem: string | null;
  /** The machine-readable form of `problem`. Absent if there is no problem, or it has no code. */
  readonly problemDetails?: AgentProblemDetails;
  /** When the agent first saw the present active state, in ms since the epoch. */
  readonly since: number;
  readonly bootId: string;
  /** 32 hex digits that identify the last run in this boot. Null if none is known. */
  readonly invocationId: string | null;
  /** Hash of the unit file that this state is about, as in `Unit`. */
  readonly hash: string;
  /**
   * The mod revision of the latest assignment that the agent has carried out. A state for an older
   * assignment says nothing about the current one. It is 0 if there was none, or if musterd started
   * while the unit had a job.
   */
  readonly answers: Revision;
  readonly modRevision: Revision;
}

/** The image and volumes of the running container of a unit, from `podman inspect`. */
export interface RunningContainer {
  /** The full name under which the image was started. */
  readonly image: string;
  readonly imageId: string;
  /** The paths that the image declares as `VOLUME` and the unit does not mount. */
  readonly unkeptVolumes: readonly string[];
  /** The paths among `unkeptVolumes` to which the container has written a file. Absent if none. */
  readonly writtenVolumes?: readonly string[];
}

/**
 * Marks a unit that the machine had before a restore, and that the restored assignments would stop
 * or restart. The agent leaves such a unit alone.
 */
export interface KeptUnitInfo {
  /** The desired state in the last assignment that the agent carried out. */
  readonly desiredState: Exclude<DesiredState, 'inactive'>;
  /** The revision of that assignment. It tells which of two copies was launched later. */
  readonly orderedAt: Revision;
  /** When the machine accepted the restored etcd. Newer records were written after the restore. */
  readonly acceptedAt: Revision;
  /** The unit file's options for ports, routes, resources, `Sticky=` and `Confined=`, if any. */
  readonly excerpt?: string;
}

/**
 * The machine-readable form of an agent's problem, for those that programs have to distinguish:
 * - `credential-not-set`: the unit is not started until `credential` is set.
 * - `files-unavailable`, `files-no-space`: no machine sent its files, or they do not fit.
 * - `files-replaced`: the current run has mounted files that were deleted. A restart fixes that.
 */
export type AgentProblemDetails =
  | { readonly code: 'credential-not-set'; readonly credential: string }
  | { readonly code: 'files-unavailable' | 'files-no-space' | 'files-replaced' };

/** The image, files or data that a unit waits for. At most one field is present. */
export type PendingDownload = Pick<UnitState, 'pulling' | 'fetching' | 'awaitsData'>;

/** Returns `pulling IMAGE` or `fetching /opt/shop (12M of 31M)`, or null without a download. */
export function describeDownload(state: PendingDownload | null | undefined): string | null {
  if (state?.awaitsData !== undefined) {
    const { unit, needsRestore } = state.awaitsData;
    if (!needsRestore) return `looking for snapshots of ${unit}`;
    return `waiting for \`musterctl data restore ${unit}\` (or --empty): its data are missing`;
  }
  if (state?.pulling !== undefined) return `pulling ${state.pulling}`;
  if (state?.fetching === undefined) return null;
  const { path, bytes, totalBytes } = state.fetching;
  return `fetching ${path} (${formatBytes(bytes)} of ${formatBytes(totalBytes)})`;
}

/**
 * The only sub-state that is not systemd's. It comes with `deactivating`, while the unit still runs
 * and waits for its clients to leave (`DrainSec=`).
 */
export const drainingSubState = 'draining';

/** Whether a service in this sub-state has ended, and waits for systemd to restart it. */
export function isAutoRestartSubState(subState: string): boolean {
  return subState.startsWith('auto-restart');
}
