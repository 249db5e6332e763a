import { formatBytes } from '../text/quantities.ts';
import type { CheckState, Crash } from './check-state.ts';
import type { ProcessExit } from './exit-status.ts';
import type { RunMark } from './run.ts';
import type { TimerState } from './timer.ts';
import type { DesiredState, Revision } from './unit.ts';

/**
 * The state of a unit on one machine, as its agent reports it. Stored under
 * `state/<machine>/<unit>` on the machine's lease, so that it disappears with the machine.
 */
export interface UnitState {
  readonly unit: string;
  readonly machine: string;
  /** This and the next two are spelled as in org.freedesktop.systemd1(5). */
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
  /**
   * An unmet condition has skipped the last start. `result` does not show this: it is `success`.
   * Older agents never set it.
   */
  readonly isSkipped?: true;
  /** How the process that made a service fail has ended. Absent if none did, or it is not known. */
  readonly exit?: ProcessExit;
  /**
   * How often the unit was restarted within 10 minutes without a request. Present only for a
   * flapping unit: one with at least 5 such restarts. The number is as of this report and is not
   * kept up to date.
   */
  readonly flapping?: number;
  /** Only while a unit with a check is active. Older agents never set it. */
  readonly check?: CheckState;
  /**
   * The last run that has crashed since muster started the unit with this file. Older agents never
   * set it.
   */
  readonly crash?: Crash;
  /** Only while it is stopped: a proxy still used the copy when its wait for clients ran out. */
  readonly cutsRequests?: true;
  /** The port that the machine has given the copy for `Ports=auto`. */
  readonly port?: number;
  /** Only for a job with `Once=yes`: how far its latest run has come on this machine. */
  readonly mark?: RunMark;
  /** Every timer has this, unless its agent is an older one. */
  readonly timer?: TimerState;
  /** Absent if the unit is not kept. A kept unit may have no assignment on this machine. */
  readonly kept?: Kept;
  /** The image that has to be pulled before the agent carries out the assignment. */
  readonly pulling?: string;
  /**
   * The files that have to be fetched before that. `path` is their destination, or a relative host
   * path. The numbers may be a few seconds old.
   */
  readonly fetching?: {
    readonly path: string;
    readonly bytes: number;
    readonly totalBytes: number;
  };
  /** One sentence: why muster refused or failed to carry out the assignment. null if it did not. */
  readonly problem: string | null;
  /** Absent if there is no problem, or it has no code. */
  readonly problemDetails?: ProblemDetails;
  /** When the agent first saw the present active state, in ms since the epoch. */
  readonly since: number;
  readonly bootId: string;
  /** 32 hex digits that identify the last run in this boot. null if none is known. */
  readonly invocationId: string | null;
  /** Hash of the unit file that this state is about, as in `Unit`. */
  readonly hash: string;
  /**
   * Mod revision of the latest assignment that the agent has carried out. A state that answers an
   * older assignment says nothing about the present one. 0: none, or musterd has started while the
   * unit had a job.
   */
  readonly answers: Revision;
  readonly modRevision: Revision;
}

/**
 * The machine has a kept unit from before a restore, and the restored assignments would
 * stop or restart it. The agent leaves it alone instead.
 */
export interface Kept {
  /** The last order that the agent has carried out. */
  readonly desiredState: Exclude<DesiredState, 'inactive'>;
  /** The revision of that order. Of two copies of a unit, the later launched has the higher one. */
  readonly orderedAt: Revision;
  /** As in `StoreIdentityRecord`. Records that are newer were written after the restore. */
  readonly acceptedAt: Revision;
  /** The options of its unit file that name ports, routes and resources, `Sticky=` and `Confined=`. Absent: it has none. */
  readonly excerpt?: string;
}

/**
 * An agent's problem in the form that programs read. Only the problems that a program has to tell
 * apart have a code. `credential-not-set`: the unit is not started until `credential` is set.
 * `files-unavailable`: no machine gave its files. `files-no-space`: they do not fit on the disk.
 * `files-replaced`: the present run has mounted files that were deleted, and a restart gets new ones.
 */
export type ProblemDetails =
  | { readonly code: 'credential-not-set'; readonly credential: string }
  | { readonly code: 'files-unavailable' | 'files-no-space' | 'files-replaced' };

/** The download that a unit waits for, if any. At most one field is there. */
export type Download = Pick<UnitState, 'pulling' | 'fetching'>;

/** Returns `pulling IMAGE` or `fetching /opt/shop (12M of 31M)`. null: the unit waits for neither. */
export function downloadPhrase(state: Download | null | undefined): string | null {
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

/** Returns whether a service in this sub-state has ended and waits for systemd to start it again. */
export function waitsForRestart(subState: string): boolean {
  return subState.startsWith('auto-restart');
}
