/**
 * A revision of etcd. 0 means that the key does not exist. etcd sends an int64, and the registry
 * refuses numbers above 2^53, which JavaScript cannot represent.
 */
export type Revision = number;

/**
 * What the user asked for, in fleet's terms:
 * - `inactive`: the unit is only stored.
 * - `loaded`: a machine has its unit file, but does not start it.
 * - `launched`: a machine runs it.
 */
export const desiredStates = ['inactive', 'loaded', 'launched'] as const;

export type DesiredState = (typeof desiredStates)[number];

/** Who made the latest change to a record. */
export interface Origin {
  /** `user@host` of the caller as the API saw it, or the name of a program. */
  readonly by: string;
  /** The git commit that the content came from. Absent if it came from a command. */
  readonly commit?: string;
  /** Time of the change, in ms since the epoch. Absent if it was not recorded. */
  readonly at?: number;
}

/** Counts the restarts and starts that users requested for a unit on one machine only. */
export interface MachineRestartCounters {
  /** Restarts in addition to `Unit.restarts`, which counts for all machines. */
  readonly restarts: number;
  /** Counts requests to start the unit while it was down on this machine. A restart resets it. */
  readonly starts: number;
}

/**
 * The desired state of a unit, stored under `unit/<name>`. The API writes it, and the leader when
 * it carries out a revision of a project.
 */
export interface Unit {
  readonly name: string;
  /** SHA-1 of the normalised unit file, in hex. The file's text is stored under `file/<hash>`. */
  readonly hash: string;
  readonly desiredState: DesiredState;
  /**
   * Grows with each request to restart or stop the unit on all its machines. The desired state
   * alone cannot express a stop: a `loaded` unit can run as well, and a unit can be launched again
   * before its agent has seen that it had to stop.
   */
  readonly restarts: number;
  /**
   * Set when a user asks a job with `Once=yes` to run again. `restarts` cannot express that, as it
   * also counts stops. The value is the mod revision of the replaced record, so it grows even if
   * the unit is destroyed in between. A stop or a new file removes the field.
   */
  readonly rerun?: Revision;
  /** Additional counters by machine id. Absent if no request named single machines. */
  readonly perMachine?: Readonly<Record<string, MachineRestartCounters>>;
  /**
   * Present if the latest change is a rolling update, in which each copy stays as it is until the
   * leader gives it its turn. Units that were changed in one request share the id. If absent, the
   * change applies to all machines at once.
   */
  readonly rolling?: {
    readonly id: string;
    /**
     * The change has failed, and a user has since added, started, stopped or restarted the unit.
     * That is carried out at once, and only the file waits for its turn.
     */
    readonly isFileOnly?: true;
  };
  /** The project that owns the unit, and the last project revision that was applied to the unit. */
  readonly project?: { readonly name: string; readonly revision: number };
  readonly origin: Origin;
  /** The unit's incarnation: it changes when the unit is destroyed and created again. */
  readonly createRevision: Revision;
  readonly modRevision: Revision;
}
