import type { Origin, Revision } from './unit.ts';

/** `unknown`: the machine has not looked twice yet, or cannot tell. It never counts as `yes`. */
export const rebootNeeds = ['yes', 'no', 'unknown'] as const;

/** A machine's report about its operating system, as a part of its presence. */
export interface MachineSystem {
  /** The version that was booted. Absent if it is not known. */
  readonly version?: string;
  /** The release of the kernel that runs, as `uname -r` prints it. Absent with an older musterd. */
  readonly kernel?: string;
  readonly rebootNeed: (typeof rebootNeeds)[number];
  /** With `yes`: who says so, such as `/run/reboot-required`. With `unknown`: what has failed. */
  readonly source?: string;
  /** Since when a reboot is needed, or else when the machine booted, in ms since the epoch. */
  readonly since?: number;
  /** The version that a reboot brings, or `anyOtherVersion`. Absent if it is not known. */
  readonly nextVersion?: string;
  /** The machine uses its permission to reboot, which can no longer be withdrawn. */
  readonly goesDown?: true;
  /** Why the machine does not use its permission, as one phrase. */
  readonly staysUp?: string;
  /** Ids of the members of etcd that run here. Absent if that is not known. */
  readonly etcdMembers?: readonly string[];
  /** Failed units of the host, sorted. They are only read while the machine has to reboot. */
  readonly failedUnits?: readonly string[];
}

/** update_engine's name for a version that it has installed, but does not remember. */
export const anyOtherVersion = '0.0.0';

/** The key of a machine's metadata that names its group. */
export const updateGroupKey = 'update-group';
export const defaultUpdateGroup = 'default';

/**
 * How the machines of a group are rebooted, stored under `updates/<group>`. Only the API writes it.
 * Without the record, no machine of the group is rebooted unasked.
 */
export interface UpdateGroup {
  readonly name: string;
  /** How many machines may be out of service at once. */
  readonly slots: number;
  /** A key of metadata. Machines that are out of service together have the same value. */
  readonly zone?: string;
  /** When updates may reboot machines, such as `Sat 02:00/4h Europe/Berlin`. Absent: always. */
  readonly window?: string;
  /** How long a machine has to be well after its reboot. */
  readonly settleMs: number;
  /** The origin of the pause. Absent: updates are not paused. */
  readonly paused?: Origin;
  readonly origin: Origin;
  readonly modRevision: Revision;
}

export const defaultUpdateSettings = { slots: 1, settleMs: 60_000 } as const;

/** From `start` until before `end`, in ms since the epoch. */
export interface Period {
  readonly start: number;
  readonly end: number;
}

export interface EtcdMember {
  readonly id: string;
  readonly name: string;
  /** A learner has a copy of the data, but no vote. */
  readonly isLearner: boolean;
  /** It has just answered, and follows a leader. */
  readonly answers: boolean;
}
