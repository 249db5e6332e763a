import type { DesiredState, Revision } from '../model/unit.ts';
import type { Assignment } from '../model/assignment.ts';
import type { HealthCheckState, Crash } from '../model/check-state.ts';

/**
 * Keeps on disk which etcd this machine belongs to. With it musterd recognises an etcd that was
 * wiped, restored or exchanged, also after a reboot.
 */
export interface EtcdIdentityStore {
  /**
   * Returns null if this machine never joined a cluster, or if an operator accepts another etcd.
   */
  load(): Promise<EtcdIdentityRecord | null>;
  /** Writes the record atomically. */
  save(identity: EtcdIdentityRecord): Promise<void>;
}

export interface EtcdIdentityRecord {
  readonly clusterId: string;
  /** The highest revision that this machine has seen. It can be some seconds old. */
  readonly revision: Revision;
  /** Absent if etcd does not report its raft log, and in a record that 0.1.0 has stored. */
  readonly log?: RaftLogIdentity;
  /**
   * The revision at which this machine accepted a restored or replaced etcd, if it ever had to.
   * Units from before then are kept if etcd would stop or restart them. No `MUSTER_EPOCH` is lower.
   */
  readonly acceptedAt?: Revision;
  /** The machine keeps no units from before `acceptedAt`, as after `--accept-store`. */
  readonly keepsNoUnits?: true;
  /** The restore that created the trusted etcd. An etcd from any other restore is not trusted. */
  readonly restore?: { readonly id: string; readonly firstRevision: Revision };
  /**
   * The highest revision that this machine has acted on. Absent if it equals `revision`. The two
   * differ during a hold, and after the machine has stopped trusting etcd for good.
   */
  readonly actedOn?: Revision;
}

/** Identifies etcd's raft log. An etcd that was restored from a backup starts a new log. */
export interface RaftLogIdentity {
  /** The id that etcd gave its own cluster. */
  readonly etcdCluster: string;
  /** Number of log entries minus the revision. It shrinks only if a backup is restored. */
  readonly surplus: number;
}

/** Keeps this machine's lease on disk, so that a restarted musterd continues with it. */
export interface LeaseDiskStore {
  /** Returns null if no lease is saved, or the file cannot be parsed. */
  load(): Promise<SavedMachineLease | null>;
  /** Rejects if the next musterd would not find the record. */
  save(record: SavedMachineLease): Promise<void>;
}

export interface SavedMachineLease {
  readonly leaseId: string;
  /** musterd continues with a lease only in the boot in which it was granted. */
  readonly bootId: string;
  /**
   * Random text that is in the machine's presence record as well. It proves that the presence
   * belongs to this machine, and not to a clone with the same machine-id.
   */
  readonly token: string;
  /** etcd's raft term when the lease was granted. Absent in a lease that 0.1.0 has stored. */
  readonly raftTerm?: number;
}

/**
 * Keeps this machine's assignments on disk. The agent starts the units from there if the machine
 * boots while etcd cannot be reached.
 */
export interface AssignmentDiskStore {
  /**
   * Reads the file. Returns null if there is none, if it is damaged, or if it belongs to another
   * cluster or machine. The log says which.
   */
  load(): Promise<CachedAssignments | null>;
  /** Replaces the file atomically. */
  save(cached: CachedAssignments): Promise<void>;
}

export interface CachedAssignments {
  /** The assignments with the role `holder`, sorted by unit. */
  readonly assignments: readonly Assignment[];
  /** The normalised texts of the assigned unit files, by hash. */
  readonly files: ReadonlyMap<string, string>;
  /** The `UnitCheckpoint.acceptedAt` for the units that are started from this cache. */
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
  /** The mod revision of the last assignment that the agent carried out, or 0 if none yet. */
  readonly answers: Revision;
  readonly incarnation: Revision;
  /**
   * The create revision of the last assignment, if known. A different one shows that the unit was
   * withdrawn and assigned again while the agent was not watching.
   */
  readonly stay?: Revision;
  /**
   * Hash of the unit file with which the unit was loaded or last started, or of a later one that
   * needed no restart.
   */
  readonly hash: string;
  /**
   * The hash of an older unit file with which a loaded unit still runs, because its timer or a user
   * started it before the current file was written. `musterctl start` then restarts the unit.
   * Absent if the unit is down or runs with `hash`. It is stale if systemd has restarted the unit
   * since.
   */
  readonly runsWith?: string;
  /** The invocation id of the first run for whose end the new file of a loaded job has waited. */
  readonly awaitedRun?: string;
  readonly desiredState: Exclude<DesiredState, 'inactive'>;
  readonly restarts: number;
  /** Absent means 0. */
  readonly starts?: number;
  /** Only for a job with `Once=yes`: the id of the run in the last assignment carried out. */
  readonly run?: Revision;
  /** The `credentialRevision` of the last assignment that the agent carried out. */
  readonly credentialRevision?: Revision;
  /**
   * The `credentialRevision` of the values with which the unit was last started, if known. If the
   * leader asks for this revision later, no restart is needed.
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
    /** For a restart, the invocation id of the old run, or '' if none ran. Absent if unknown. */
    readonly after?: string;
    /** For a restart that is split into a stop and a start: how often the stop was requested. */
    readonly stops?: number;
  };
  /** The `restartOf` of the last assignment that the agent carried out. */
  readonly restartOf?: string;
  /**
   * Set while the copy drains: it is removed from name resolution, and is stopped when its clients
   * have left or at this deadline, in boot-clock ms.
   */
  readonly leavesUntil?: number;
  /** The unit's `Ports=auto` port on this machine. Plans need not copy it to new checkpoints. */
  readonly port?: number;
  /** systemd has accepted a start or restart in this boot. */
  readonly wasStarted: boolean;
  /** How the last job ended, see `JobEnd`. Null if there was none, or it has not ended yet. */
  readonly jobResult: string | null;
  /**
   * The unit's invocation id after a job that did not succeed, or '' if it had none. Another id
   * shows that the unit has run since. Plans need not copy it.
   */
  readonly jobInvocationId?: string;
  /**
   * The `EtcdIdentityRecord.acceptedAt` of the etcd that issued the assignment. Another value
   * means that the unit predates a restore. Absent if the machine keeps no units. Plans need not
   * copy it.
   */
  readonly acceptedAt?: Revision;
  /** Only the checkpoint store uses this field. Plans neither read nor copy it. */
  readonly note?: InvocationNote;
}

/** The agent's observations of the runs of a unit. Times are boot-clock ms. */
export interface InvocationNote {
  /** The run that was active at the last observation, unless muster has stopped it since. */
  readonly active?:
    | {
        readonly invocationId: string;
        readonly since: number;
        /** The `BundleMountHost.identityOf` of each bundle path, when the run mounted it. */
        readonly mounted?: Readonly<Record<string, string>>;
        /** The `BundleMountHost.identityOf` of each of the run's mount points on the host. */
        readonly destinations?: Readonly<Record<string, string>>;
      }
    | undefined;
  /** The invocation id of the last run whose end the agent has already processed. */
  readonly ended?: string | undefined;
  readonly crash?: Crash | undefined;
  /** When a launched unit that can go down with another one was first seen up. Absent if it is down. */
  readonly upSince?: number | undefined;
  readonly takenDown?: TakenDown | undefined;
  /** The health check results of a run. `key` identifies the definition of the check. */
  readonly check?:
    (SavedHealthCheckState & { readonly invocationId: string; readonly key: string }) | undefined;
}

/** A launched unit is down because of other units, and the agent will start it again. */
export interface TakenDown {
  /** The units at which the stop began. They have to be up first, even if it does not need them. */
  readonly by: readonly string[];
  /** The latest assignment that the machine had carried out by then. */
  readonly revision: Revision;
  /** A start has failed for a dependency, so the next ones come at growing intervals. */
  readonly isRetry?: true;
}

export interface SavedHealthCheckState {
  readonly state: HealthCheckState;
  /** When the current status began, in boot-clock ms. */
  readonly since: number;
  /** How long a copy that is failing, or soon fails again, has to pass before it counts as up. */
  readonly holdMs: number;
}

/** Keeps checkpoints in `/run/muster`, where a reboot removes them. Each write is atomic. */
export interface CheckpointStore {
  /** Leaves out checkpoints that cannot be parsed or are of another boot. */
  load(): Promise<ReadonlyMap<string, UnitCheckpoint>>;
  save(checkpoint: UnitCheckpoint): Promise<void>;
  remove(unit: string): Promise<void>;
}
