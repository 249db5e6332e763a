import type { Origin, Revision } from './unit.ts';

export const installScopes = ['all', 'security'] as const;
export type InstallScope = (typeof installScopes)[number];

/** The `Origin.by` of the reboots, drains and moves that OS updates cause. */
export const osUpdatesRequester = 'updates';

/** Maps names of packages to versions. */
export type PackageVersions = Readonly<Record<string, string>>;

export interface PackageChange {
  readonly name: string;
  /** The source package, if it has another name. */
  readonly source?: string;
  /** Absent for a new dependency. */
  readonly from?: string;
  readonly to: string;
  readonly isSecurity?: true;
}

/** Stands for the binary packages of a source package that have this version. */
interface SkippedVersion {
  readonly source: string;
  readonly version: string;
}

/** A template or unit that has crashed without new packages. */
export interface UsualCrash {
  readonly service: string;
  /** How long it runs between two crashes, as far as that is known. */
  readonly afterMs: number;
  /** When a unit's state last showed the crash, in ms since the epoch. */
  readonly seenAt: number;
}

/**
 * A machine's progress with one freeze:
 * - `downloading`, `ready`: it fetches the packages, and then has them on its disk.
 * - `unavailable`: the download has failed, or the machine has missed the freeze or lacks room.
 * - `installing`, `failed`: dpkg runs, or has failed or was interrupted.
 * - `installed`, `booted`: the packages are installed, and the machine has rebooted since.
 */
export const packageStates = [
  'downloading',
  'unavailable',
  'ready',
  'installing',
  'failed',
  'installed',
  'booted',
] as const;

/**
 * The state of a machine's files from before an update:
 * - `none`, `kept`: it has none for this freeze, or has them.
 * - `undoing`, `undone`, `rebooted`: it puts them back, has done so, and has rebooted since.
 */
export const undoStates = ['none', 'kept', 'undoing', 'undone', 'rebooted'] as const;

export interface UndoReport {
  readonly state: (typeof undoStates)[number];
  /** Why the machine cannot take this update back, or could not take the next one back. */
  readonly refusal?: string;
  /** A sentence that says why it has given the update up. */
  readonly cause?: string;
  /** The cause is that nothing has answered on its network, which an outage can explain too. */
  readonly hasLostNetwork?: true;
  /** Only with `none`: the old kernel would return if a new one did not boot. */
  readonly bootsOnce?: true;
  /** Says which fault of the network the machine would misjudge, and why. */
  readonly warning?: string;
}

/**
 * The leader's progress with a machine that has to take a failed update back:
 * - `wanted`: it waits for the machine's report.
 * - `draining`, `undoing`: a reboot task drains the machine, which may then undo and reboot.
 * - `done`, `failed`: the machine has passed its check, or needs a repair.
 */
export const undoStages = ['wanted', 'draining', 'undoing', 'done', 'failed'] as const;

export interface MachineUndo {
  readonly machine: string;
  readonly stage: (typeof undoStages)[number];
  /** The reason for `failed`. */
  readonly why?: string;
}

/** The part of a machine's plan that only an upgrade to the next release of its system has. */
export interface ReleaseUpgradeReport {
  /** The codenames of the two releases. */
  readonly from: string;
  readonly to: string;
  readonly removals: readonly string[];
  /** The apt sources that are not Debian's own, and so stay as they are. */
  readonly vendorSources: readonly string[];
  /** The free disk space that the installation needs. */
  readonly neededBytes: number;
  /** The sticky units whose program the upgrade replaces. Once one has run, the undo is refused. */
  readonly stickyUnits?: readonly string[];
  /** Sentences that say why the machine will not upgrade, and what to do about it. */
  readonly refusal?: string;
}

/** A release upgrade that was refused, taken back or abandoned. */
export interface FailedUpgrade {
  readonly release: string;
  /** The machines that have refused or failed. */
  readonly machines: readonly string[];
  /** The lines of the explanation. */
  readonly reasons: readonly string[];
  /** In ms since the epoch. */
  readonly at: number;
  /** The upgrade has ended before any machine installed from that freeze. */
  readonly isRefused?: true;
}

/** A machine's report on its packages, as a part of its presence. */
export interface PackageReport {
  /** The `PackageUpdates.frozenAt` that this report answers. */
  readonly frozenAt: number;
  readonly state: (typeof packageStates)[number];
  readonly plan: readonly PackageChange[];
  /** The packages whose update is left out, for example because they are held or skipped. */
  readonly keptBack: readonly string[];
  /** Only on the canary: the versions in which it has `Canary.packages` installed. */
  readonly versions?: PackageVersions;
  /** Only on the canary: which of these were downgraded or removed since the installation. */
  readonly reverted?: readonly string[];
  /** The `endedAt` of the soak, if `versions` were read after the leader had written it. */
  readonly soakEndedAt?: number;
  /** Why the freeze went on without some sources or packages. */
  readonly sourceError?: string;
  /** GRUB is left out, because it is not set up for a disk that exists. */
  readonly grubNeedsDisk?: true;
  /** Says how much room /boot lacks, if a kernel or another package is left out for that. */
  readonly bootShortage?: string;
  /** The last download has failed, at least in part, for lack of room. */
  readonly isDiskFull?: true;
  /** The update waits, because the disk has no room for the old files. */
  readonly lacksRoomForUndo?: true;
  /** The error message of apt or dpkg, for `unavailable` and `failed`. */
  readonly error?: string;
  /** Since when each download has failed, at least in part, in ms since the epoch. */
  readonly failingSince?: number;
  /** Since when security updates have been pending without a break, in ms since the epoch. */
  readonly securitySince?: number;
  /** unattended-upgrades is set up to install packages too. */
  readonly isUnattended?: true;
  /** Present with `PackageUpdates.rollback`, and while the machine has old files. */
  readonly undo?: UndoReport;
  /** Present in each state if this freeze is a release upgrade, also after an undo. */
  readonly upgrade?: ReleaseUpgradeReport;
}

/**
 * The reasons for which a soak waits for a failing service, and does not blame the packages:
 * - `outage`: it also fails on a machine with the old packages.
 * - `deploy`: its unit file is new, and is not known to work on the old packages.
 */
export const soakFaultCauses = ['outage', 'deploy'] as const;

/** The failure of a unit on the soaking canary, until it is blamed on the packages or has ended. */
export interface SoakFault {
  readonly unit: string;
  /** The hash of the unit file that has failed. */
  readonly hash: string;
  readonly why: string;
  /** In ms since the epoch. */
  readonly since: number;
  /** Absent while the leader watches whether the service's other copies fail too. */
  readonly cause?: (typeof soakFaultCauses)[number];
}

/**
 * The machine that has versions which no machine has soaked. No other machine of the group installs
 * anything until it has passed its soak or an operator has accepted it, even after a new freeze.
 */
export interface Canary {
  readonly machine: string;
  readonly packages: PackageVersions;
  /** The source packages of `packages`, where they have another name. */
  readonly sources?: Readonly<Record<string, string>>;
  /**
   * The units that were already failing before the installation, so that the update is not blamed.
   * A template is listed if all of its instances were failing.
   */
  readonly excused: readonly string[];
  /** Prefixes of the hashes of the unit files in use before the installation, if they were noted. */
  readonly unitFiles?: readonly string[];
  /** Before the installation, the leader could connect to its API, or it led other machines itself. */
  readonly wasReachable?: true;
  /** Present once the machine has rebooted and passed its check. */
  readonly soak?: {
    readonly bootId: string;
    /** The invocation ids of runs that crashed during the boot, or made the soak begin again. */
    readonly forgiven: readonly string[];
    /** When the leader began to move services there, and then when it ended. In ms since the epoch. */
    readonly since: number;
    /** The time from `since` to the leader's last save, by which it notices a wrong wall clock. */
    readonly elapsedMs?: number;
    /** The services that the machine lacked when the moves ended. The soak time counts from then. */
    readonly unexercised?: readonly string[];
    /** The services that have crashed once, for which the soak began again. */
    readonly repeatedFor?: readonly string[];
    /** The soak cannot end while there are any. Each service has at most one. */
    readonly faults?: readonly SoakFault[];
    /** A service is listed once for each fault with the cause `outage`. */
    readonly outages?: readonly string[];
    /** The soak lasts this long even if `soakMs` is less. */
    readonly minMs?: number;
    /** When the time was over. The leader then waits for the machine to confirm its versions. */
    readonly endedAt?: number;
  };
  /** Why the rollout has stopped. */
  readonly failure?: {
    readonly why: string;
    readonly at: number;
    /** When the rollout begins once more if the update was taken back, in ms since the epoch. */
    readonly retryAt?: number;
  };
  /** After a failure, the group waits for a newer version of one of `packages`. */
  readonly isAbandoned?: true;
  /** The machine installs these packages on top of an update that had failed. */
  readonly isRepair?: true;
  /** The codename of the release to which these packages upgrade the machine. */
  readonly release?: string;
  /** The rollbacks after `failure`. With several slots, other machines may have failed too. */
  readonly undos?: readonly MachineUndo[];
}

/**
 * The installation of packages in an update group, stored under `packages/<group>`. The API writes
 * the settings and an operator's decisions, and the leader the progress.
 */
export interface PackageUpdates {
  readonly group: string;
  /** Absent if installing was turned off. The record then keeps the other settings. */
  readonly install?: InstallScope;
  readonly soakMs: number;
  /** Machines keep their old files, and take a failed update back. */
  readonly rollback?: true;
  /** Only with `rollback`, for `rollback=packages`: machines add no boot entry. */
  readonly leavesBootLoader?: true;
  /** A user has chosen `rollback=off`. A record of 0.7.0 may have neither this nor `rollback`. */
  readonly isRollbackOff?: true;
  /** The codename of a release of the system to which the machines may upgrade. */
  readonly release?: string;
  /**
   * Machines that are not on `release` change their apt sources to it, which `release` alone never
   * does. `isForced` includes those that could not take the upgrade back.
   */
  readonly upgrade?: { readonly isForced?: true };
  /** Stays until a user sets `release` again. */
  readonly failedUpgrade?: FailedUpgrade;
  readonly skipped?: readonly SkippedVersion[];
  /** `release` or `skipped` has changed since the freeze, so no further machine installs from it. */
  readonly needsFreeze?: true;
  readonly usualCrashes?: readonly UsualCrash[];
  /** The versions of the last soak that has failed, and when. Its second attempt has no third. */
  readonly failedSoak?: { readonly packages: PackageVersions; readonly at: number };
  /** The time of the latest freeze, in ms since the epoch, which also identifies it. */
  readonly frozenAt: number;
  /** The machines that were asked to download their updates then. */
  readonly machines: readonly string[];
  /** The machines that have not finished their update. Absent while machines download. */
  readonly pending?: readonly string[];
  /** The machines that have permission to install, until they have passed their check or soak. */
  readonly begun: readonly string[];
  /** A machine has begun to install from this freeze, so the others get the same versions. */
  readonly isInUse?: true;
  /** The user who ran `updates start`. The rollout of this freeze then ignores the window. */
  readonly startedBy?: Origin;
  /** The latest version of each package that has passed a soak. */
  readonly soaked: PackageVersions;
  readonly canary?: Canary;
  readonly modRevision: Revision;
}
