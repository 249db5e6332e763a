import type { DesiredState, Revision } from '../model/unit.ts';
import type { Assignment } from '../model/assignment.ts';
import type { CheckState, Crash } from '../model/check-state.ts';

/**
 * Keeps on disk which etcd this machine belongs to. With it musterd recognises an etcd that was
 * wiped, restored or exchanged, also after a reboot.
 */
export interface StoreIdentityStore {
  /**
   * Returns null if this machine never joined a cluster, or if an operator accepts another etcd.
   */
  load(): Promise<StoreIdentityRecord | null>;
  /** Atomic. */
  save(identity: StoreIdentityRecord): Promise<void>;
}

export interface StoreIdentityRecord {
  readonly clusterId: string;
  /** The highest revision that this machine has seen. It can be some seconds old. */
  readonly revision: Revision;
  /** Absent if etcd does not tell it, or in a record of an older version. */
  readonly log?: StoreLogRecord;
  /**
   * The revision at which this machine has accepted the store. Units that it had before are kept if
   * the store would stop or restart them, and no `MUSTER_EPOCH` is lower. Absent: it never had to.
   */
  readonly acceptedAt?: Revision;
  /** No unit is kept, as after `--accept-store`. */
  readonly keepsNoUnits?: true;
  /** The restore that has made the store. With it, a store of any other restore is not trusted. */
  readonly restore?: { readonly id: string; readonly firstRevision: Revision };
  /**
   * The highest revision that this machine has acted on. Absent if that is `revision`, which it is
   * not during a hold, nor after the store has lost its trust for good.
   */
  readonly actedOn?: Revision;
}

/** Identifies etcd's raft log. An etcd that was restored from a backup starts a new log. */
export interface StoreLogRecord {
  /** The id that etcd gave its own cluster. */
  readonly etcdCluster: string;
  /** Number of log entries minus the revision. It shrinks only if a backup is restored. */
  readonly surplus: number;
}

/** Keeps this machine's lease on disk, so that a restarted musterd continues with it. */
export interface LeaseStore {
  /** Returns null if there is none, or if it cannot be parsed. */
  load(): Promise<LeaseRecord | null>;
  /** Rejects if the next musterd would not find the record. */
  save(record: LeaseRecord): Promise<void>;
}

export interface LeaseRecord {
  readonly leaseId: string;
  /** musterd continues with a lease only in the boot in which it was granted. */
  readonly bootId: string;
  /**
   * Random text that is in the machine's presence record as well. It proves that the presence
   * belongs to this machine, and not to a clone with the same machine-id.
   */
  readonly token: string;
  /** etcd's raft term when the lease was granted. Absent: an older musterd has written this. */
  readonly raftTerm?: number;
}

/**
 * Keeps this machine's assignments on disk. The agent starts the units from there if the machine
 * boots while etcd cannot be reached.
 */
export interface AssignmentStore {
  /**
   * Reads the file. Returns null if there is none, if it is damaged, or if it belongs to another
   * cluster or machine. The log says which.
   */
  load(): Promise<CachedAssignments | null>;
  /** Replaces the file. Atomic. */
  save(cached: CachedAssignments): Promise<void>;
}

export interface CachedAssignments {
  /** Only those with the role `holder`, sorted by unit. */
  readonly assignments: readonly Assignment[];
  /** The unit files of these assignments: hash → normalised text. */
  readonly files: ReadonlyMap<string, string>;
  /** As in `UnitCheckpoint`, for the units that are started from here. */
  readonly acceptedAt?: Revision;
}

/**
 * The agent's note of what it asked systemd to do with a unit in this boot. A restarted musterd
 * continues from there and repeats no start, stop or restart.
 */
export interface UnitCheckpoint {
  readonly unit: string;
  /** A checkpoint of another boot is ignored. */
  readonly bootId: string;
  /** Mod revision of the assignment that the agent has carried out. 0: none yet. */
  readonly answers: Revision;
  readonly incarnation: Revision;
  /**
   * Create revision of that assignment. It shows that the unit was taken away and assigned again
   * while the agent could not see it. Absent if not known.
   */
  readonly stay?: Revision;
  /**
   * Hash of the unit file with which the unit was loaded or last started, or of a later one that
   * needed no restart.
   */
  readonly hash: string;
  /**
   * Hash of an older unit file with which a loaded unit still runs: its timer or a person started
   * it before the present file was written. `musterctl start` then restarts it. Absent: the unit is
   * down, or runs with `hash`. It can be outdated if systemd has restarted the unit since.
   */
  readonly runsWith?: string;
  readonly desiredState: Exclude<DesiredState, 'inactive'>;
  readonly restarts: number;
  /** Absent means 0. */
  readonly starts?: number;
  /** Only for a job with `Once=yes`: the `id` of the run in that assignment. */
  readonly run?: Revision;
  /** As in the assignment. */
  readonly credentialRevision?: Revision;
  /**
   * The `credentialRevision` that the values at the unit's last start satisfied. The leader may ask
   * for it only later, which then needs no restart. Absent if not known.
   */
  readonly providedRevision?: Revision;
  /**
   * The job that the agent is about to request. It is cleared when systemd has accepted the job. If
   * musterd ends in between, it is not known whether systemd got the request.
   */
  readonly pending: 'start' | 'stop' | 'restart' | null;
  /** The unit file and the counters that the pending job is for. Absent if not known. */
  readonly begins?: Pick<
    UnitCheckpoint,
    'hash' | 'restarts' | 'credentialRevision' | 'providedRevision'
  > & {
    /** For a restart: the invocation id of the run before it. '': there was none. Absent if not known. */
    readonly after?: string;
  };
  /** As in the assignment. */
  readonly restartOf?: string;
  /**
   * The copy is about to be stopped, and is kept out of its names. It waits for its clients until
   * this time at most, in boot-clock ms.
   */
  readonly leavesUntil?: number;
  /** The port of `Ports=auto` that the unit has on this machine. Plans need not pass it on. */
  readonly port?: number;
  /** systemd has accepted a start or restart in this boot. */
  readonly wasStarted: boolean;
  /** How the last job ended, see `JobEnd`. null: there was none, or it has not ended yet. */
  readonly jobResult: string | null;
  /**
   * `StoreIdentityRecord.acceptedAt` of the store whose orders this answers. With another value, the
   * unit is from before a restore. Absent on a machine that keeps no units. Plans need not pass it on.
   */
  readonly acceptedAt?: Revision;
  /** Only in the store: plans neither read it nor pass it on. */
  readonly note?: RunNote;
}

/** The agent's observations of the runs of a service. Times are boot-clock ms. */
export interface RunNote {
  /** The run that was active at the last look, unless muster has asked for its end since. */
  readonly active?:
    | {
        readonly invocationId: string;
        readonly since: number;
        /** Each path of the store that the run has mounted → its `UnitHost.identityOf` at that time. */
        readonly mounted?: Readonly<Record<string, string>>;
        /** The same for its mount points on the host. */
        readonly destinations?: Readonly<Record<string, string>>;
      }
    | undefined;
  /** The invocation id of the last run whose end is accounted for. */
  readonly ended?: string | undefined;
  readonly crash?: Crash | undefined;
  /** `key` identifies the check that has probed the run. */
  readonly check?:
    (CheckTally & { readonly invocationId: string; readonly key: string }) | undefined;
}

export interface CheckTally {
  readonly state: CheckState;
  /** When the status began. */
  readonly since: number;
  /** How long a copy that fails, or fails soon, has to pass before it is up again. */
  readonly holdMs: number;
}

/** Keeps checkpoints in `/run/muster`, where a reboot removes them. Each write is atomic. */
export interface CheckpointStore {
  /** Leaves out checkpoints that cannot be parsed or are of another boot. */
  load(): Promise<ReadonlyMap<string, UnitCheckpoint>>;
  save(checkpoint: UnitCheckpoint): Promise<void>;
  remove(unit: string): Promise<void>;
}
