import type { Origin, Revision } from './unit.ts';
import type { Period } from './update.ts';

/**
 * The maintenance of a machine by operators, stored under `maintenance/<machine>`. The API writes
 * it, and the leader the task. The record stays when the machine is absent, so that a cordoned
 * machine is still cordoned after a reboot.
 */
export interface Maintenance {
  readonly machine: string;
  /** The machine takes no new units. Those that it has stay there. Absent: it takes new ones. */
  readonly cordon?: Cordon;
  /** Absent: there is none. A machine whose task has begun takes no new units either. */
  readonly task?: MachineTask;
  /** An operator has ended its check. It is not rebooted unasked for this boot and version again. */
  readonly accepted?: Pick<RebootTask, 'bootId' | 'nextVersion'>;
  /**
   * When the latest updates rebooted the machine without bringing a new version of the system or the
   * kernel, in ms since the epoch. Absent: none did.
   */
  readonly futileReboots?: readonly number[];
  readonly modRevision: Revision;
}

interface Cordon {
  readonly origin: Origin;
  /** The words of the operator. Absent if there were none. */
  readonly reason?: string;
}

/** `drained`: every unit that could go has left the machine. This stays until it is uncordoned. */
export const drainStates = ['draining', 'drained'] as const;

/** The units of a machine move to other machines, as far as others can take them. */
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
  /** Units that did not run on any machine that was tried → why. They are not tried again. */
  readonly failed?: Readonly<Record<string, string>>;
}

/**
 * - `waiting`: somebody has asked for the reboot, and it may not begin yet.
 * - `draining`: the units leave the machine.
 * - `rebooting`: the machine has the permission to end the boot `bootId`.
 * - `checking`: it has booted again, and has to be well for a while.
 */
export const rebootStates = ['waiting', 'draining', 'rebooting', 'checking'] as const;

/** A machine is drained, rebooted and checked. Past `waiting` it takes a slot of its group. */
export interface RebootTask extends Omit<DrainTask, 'type' | 'state'> {
  readonly type: 'reboot';
  readonly state: (typeof rebootStates)[number];
  /** The leader has begun it, because the machine needs a reboot. Absent: a user has asked. */
  readonly isUpdate?: true;
  /** A user has asked for it while the machine was checked after an earlier reboot. */
  readonly isRepeated?: true;
  /** Only jobs are left to wait for. Their triggers are stopped until the machine has booted. */
  readonly pausesJobs?: true;
  /** The reboot is one too many of `Maintenance.futileReboots`. Only an operator ends the check. */
  readonly isLooping?: true;
  /** The boot that is to end. While the machine is checked: the boot that is checked. */
  readonly bootId: string;
  /** This and the next three are noted here, because an absent machine has no record. */
  readonly group: string;
  readonly hostname?: string;
  readonly zone?: string;
  readonly etcdMembers?: readonly string[];
  /** The version of the operating system before the reboot. */
  readonly version?: string;
  /** The release of the kernel before the reboot. */
  readonly kernel?: string;
  /** The machine needed the reboot, and must not need it afterwards. */
  readonly wasNeeded?: true;
  /** As `nextVersion` in `MachineSystem`. */
  readonly nextVersion?: string;
  /** Units of the host and of the cluster that had failed there. Absent: not reported yet. */
  readonly failedBefore?: readonly string[];
  /** The machine may use the permission only while its own clock is within this period. */
  readonly window?: Period;
  /** The failure. No other machine of the group is rebooted until this one is through. */
  readonly problem?: string;
  /** Present if `problem` is that the machine did not get well: what was wrong at that time. */
  readonly ailment?: string;
}

export type MachineTask = DrainTask | RebootTask;

/** Whether the record keeps new units away from its machine. */
export function takesNoUnits(record: Maintenance | undefined): record is Maintenance {
  return (
    record !== undefined &&
    (record.cordon !== undefined || (record.task?.state ?? 'waiting') !== 'waiting')
  );
}

/** Says what ends the problem of a task with `isLooping`. */
export function loopRemedy(machine: string): string {
  return `mend what asks for the reboots (updates.needed or /run/reboot-required), then run \`musterctl uncordon ${machine}\``;
}
