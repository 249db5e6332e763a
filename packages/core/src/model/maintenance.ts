import type { Origin, Revision } from './unit.ts';
import type { TimeInterval } from './update.ts';

/**
 * The cordon and the drain or reboot of a machine, stored under `maintenance/<machine>`. The API
 * writes the record, and the leader advances its task. The record stays while the machine is
 * absent, so that a cordon survives a reboot.
 */
export interface Maintenance {
  readonly machine: string;
  /** If present, the machine gets no new units, but keeps those that it has. */
  readonly cordon?: Cordon;
  /** The pending drain or reboot. Once the task has begun, the machine gets no new units. */
  readonly task?: MaintenanceTask;
  /**
   * Set when an operator has ended the health check after a reboot. Automatic updates do not reboot
   * the machine again as long as its boot id and the pending OS version stay the same.
   */
  readonly accepted?: Pick<RebootTask, 'bootId' | 'nextVersion'>;
  /**
   * The times of recent automatic reboots that changed neither the OS nor the kernel version, in ms
   * since the epoch. They reveal a reboot loop. Absent if there were none.
   */
  readonly futileReboots?: readonly number[];
  readonly modRevision: Revision;
}

interface Cordon {
  readonly origin: Origin;
  /** The reason that the operator gave for the cordon, if any. */
  readonly reason?: string;
  /** A drain or reboot has emptied the machine. */
  readonly isDrained?: true;
}

/** `drained` means that all movable units have left. It lasts until the machine is uncordoned. */
export const drainStates = ['draining', 'drained'] as const;

/** A drain moves the units of a machine to other machines, as far as those can take them. */
export interface DrainTask {
  readonly type: 'drain';
  readonly origin: Origin;
  /** Running jobs are not waited for, and `MaxUnavailable=` is ignored. */
  readonly isForced?: true;
  readonly state: (typeof drainStates)[number];
  /** When this state began, in ms since the epoch. */
  readonly since: number;
  /** How many units the machine had when the drain began. */
  readonly units: number;
  /** The error of each unit that failed on every machine tried. These units are not retried. */
  readonly failed?: Readonly<Record<string, string>>;
}

/**
 * The stages of a reboot:
 * - `waiting`: the reboot was requested, but may not begin yet.
 * - `draining`: the units are leaving the machine.
 * - `rebooting`: the machine has permission to end the boot `bootId`.
 * - `checking`: the machine has booted again, and has to stay healthy for a while.
 */
export const rebootStates = ['waiting', 'draining', 'rebooting', 'checking'] as const;

/** Drains, reboots and checks a machine. After `waiting`, it occupies a slot of its group. */
export interface RebootTask extends Omit<DrainTask, 'type' | 'state'> {
  readonly type: 'reboot';
  readonly state: (typeof rebootStates)[number];
  /** The leader started the reboot because the machine needs one. Absent if a user requested it. */
  readonly isUpdate?: true;
  /** The machine has its slot already: a user reboots it during `checking`, or it undoes an update. */
  readonly isRepeated?: true;
  /** The drain only waits for jobs now. Their triggers are stopped until the machine has booted. */
  readonly pausesJobs?: true;
  /** `Maintenance.futileReboots` shows a reboot loop, so only an operator can end `checking`. */
  readonly isLooping?: true;
  /** The id of the boot that is to end or, during `checking`, of the new boot. */
  readonly bootId: string;
  /** This field and the next three are copied here, because an absent machine has no record. */
  readonly group: string;
  readonly hostname?: string;
  readonly zone?: string;
  readonly etcdMembers?: readonly string[];
  /** The version of the operating system before the reboot. */
  readonly version?: string;
  /** The release of the kernel before the reboot. */
  readonly kernel?: string;
  /** The machine reported that it needed a reboot, and must no longer report that afterwards. */
  readonly wasNeeded?: true;
  /** The OS version that the reboot should bring, as in `MachineOsStatus`. */
  readonly nextVersion?: string;
  /** The host and cluster units that had failed before the reboot. Absent until reported. */
  readonly failedBefore?: readonly string[];
  /** The machine may reboot only while its own clock is within this period. */
  readonly window?: TimeInterval;
  /** Why the reboot has failed. No other machine of the group reboots until this one is done. */
  readonly problem?: string;
  /** The health problem at the time of the failure, if the machine did not become healthy. */
  readonly ailment?: string;
}

export type MaintenanceTask = DrainTask | RebootTask;

/** Whether the machine is cordoned, or has begun a drain or reboot, and so gets no new units. */
export function isCordonedOrDraining(record: Maintenance | undefined): record is Maintenance {
  return (
    record !== undefined &&
    (record.cordon !== undefined || (record.task?.state ?? 'waiting') !== 'waiting')
  );
}

/** Whether the machine was drained and not uncordoned since, even if it has rebooted meanwhile. */
export function isDrained(record: Maintenance | null | undefined): boolean {
  return record?.task?.type === 'drain' || record?.cordon?.isDrained === true;
}

/** Returns the advice that tells an operator how to end a reboot loop (`isLooping`). */
export function rebootLoopRemedy(machine: string): string {
  return `correct what asks for the reboots (updates.needed or /run/reboot-required), then run \`musterctl uncordon ${machine}\``;
}
