import type { PackageReport } from './package-updates.ts';
import type { Origin, Revision } from './unit.ts';

/** Whether a reboot is needed. `unknown`, as before the second poll, never counts as `yes`. */
export const rebootNeedValues = ['yes', 'no', 'unknown'] as const;

/** A machine's report about its operating system, as a part of its presence. */
export interface MachineOsStatus {
  /** The version that was booted. Absent if it is not known. */
  readonly version?: string;
  /** The release of the kernel that runs, as `uname -r` prints it. A stored backup may lack it. */
  readonly kernel?: string;
  readonly rebootNeed: (typeof rebootNeedValues)[number];
  /** For `yes`, what demands the reboot, like `/run/reboot-required`. For `unknown`, the error. */
  readonly source?: string;
  /** Since when a reboot is needed, or else when the machine booted, in ms since the epoch. */
  readonly since?: number;
  /** The version that a reboot brings, or `unknownNextOsVersion`. Absent if it is not known. */
  readonly nextVersion?: string;
  /** The machine has begun to reboot, so the leader can no longer withdraw its permission. */
  readonly goesDown?: true;
  /** Why the machine does not reboot although it has permission, as one phrase. */
  readonly staysUp?: string;
  /** The projects that are being built here, for which a drain waits. Absent if there is none. */
  readonly builds?: readonly string[];
  /** Ids of the members of etcd that run here. Absent if that is not known. */
  readonly etcdMembers?: readonly string[];
  /** Failed units of the host, sorted. They are only read during a reboot, and on a canary. */
  readonly failedUnits?: readonly string[];
  /** The system installs its packages with apt. */
  readonly hasApt?: true;
  /** Present while the machine's update group installs packages. */
  readonly packages?: PackageReport;
  /** Absent if no unit runs replaced files. It never causes a reboot. */
  readonly outdated?: OutdatedReport;
  /** The active units and programs that reboot the machine by themselves. Absent if there is none. */
  readonly otherRebooters?: readonly string[];
  /** The units that run a major version of PostgreSQL for which the system has no updates. */
  readonly oldDatabases?: readonly OldDatabase[];
}

interface OldDatabase {
  readonly unit: string;
  /** The major version that runs, and the one that the system's release has. */
  readonly version: string;
  readonly current: string;
}

/** The units of a machine that still run a program or library which was replaced on disk. */
export interface OutdatedReport {
  /** Sorted. A template stands for one or more of its instances, and `file` is one example. */
  readonly units: readonly { readonly name: string; readonly file: string }[];
  /** How many more entries `units` would have without its limit. */
  readonly omitted: number;
  /** Why the list may be incomplete. */
  readonly error?: string;
}

/** The placeholder that update_engine reports for an installed version that it has forgotten. */
export const unknownNextOsVersion = '0.0.0';

/** The machine metadata key that names the machine's update group. */
export const updateGroupMetadataKey = 'update-group';
export const defaultUpdateGroup = 'default';

/**
 * The reboot policy of a group of machines, stored under `updates/<group>`. Only the API writes it.
 * Without the record, the machines of the group are never rebooted automatically.
 */
export interface UpdateGroup {
  readonly name: string;
  /** How many machines may be out of service at once. */
  readonly slots: number;
  /** A metadata key. Only machines with the same value may be out of service together. */
  readonly zone?: string;
  /** The window for automatic reboots, like `Sat 02:00/4h Europe/Berlin`. Absent means always. */
  readonly window?: string;
  /** How long a machine has to stay healthy after its reboot. */
  readonly settleMs: number;
  /** Who paused the updates, and when. Absent if updates are not paused. */
  readonly paused?: Origin;
  readonly origin: Origin;
  readonly modRevision: Revision;
}

export const defaultRebootPolicy = { slots: 1, settleMs: 60_000 } as const;

/** A time interval that includes `start` and excludes `end`, in ms since the epoch. */
export interface TimeInterval {
  readonly start: number;
  readonly end: number;
}

export interface EtcdMember {
  readonly id: string;
  readonly name: string;
  /** A learner has a copy of the data, but no vote. */
  readonly isLearner: boolean;
  /** The member responded to the latest probe, and has an etcd leader. */
  readonly answers: boolean;
}
