import type { Revision } from '../model/unit.ts';

/**
 * A server's health report, stored under `roster/health/<machine>` on a lease. Sizes are rewritten
 * only when they have changed by a tenth. Times are in ms since the epoch.
 */
export interface ServerHealth extends ExtraServerHealth {
  readonly machine: string;
  readonly hostname: string;
  readonly address: string;
  /** The version of the server's musterd. */
  readonly version: string;
  /** Null if the server's etcd member does not respond, or the server runs none. */
  readonly member: EtcdMemberHealth | null;
  /** The free space on the file system of the state directory. Null if it is not known. */
  readonly freeBytes: number | null;
  /** When the first of the server's certificates expires, or null if that is unknown. */
  readonly certificateExpiresAt: number | null;
}

export interface EtcdMemberHealth {
  /** The version of the running etcd. */
  readonly version: string;
  readonly isLearner: boolean;
  /** The size of the database file, the part of it that holds data, and its limit. */
  readonly databaseBytes: number;
  readonly usedBytes: number;
  readonly quotaBytes: number;
}

/** The parts of a server's health report that other components of musterd contribute. */
export interface ExtraServerHealth {
  /** The machine no longer has `address`, so that its etcd cannot start. */
  readonly lacksAddress?: true | undefined;
  /** Absent if automatic backups are off. */
  readonly backup?: BackupHealth | undefined;
  /** When the server last sent a backup with its file bundles. Absent if it never has. */
  readonly fullBackupAt?: number | undefined;
  /** The pending restart or defragmentation of the server's etcd member, if any. */
  readonly due?: DueEtcdMaintenance | undefined;
  /** The first few machines that the server found not to follow a restore. Absent if none. */
  readonly strays?: readonly UnrestoredMachine[] | undefined;
}

/**
 * The reasons why a reachable machine of this cluster does not follow a restore notice:
 * - `two-clusters`: the machine works with another etcd.
 * - `ahead`: it has acted on a higher revision than that of the restore.
 * - `older`: it refuses notices. Only servers of 0.7.0 and stored reports still have this reason.
 * - `unknown`: its certificate is newer than the backup.
 */
export const unrestoredMachineReasons = ['two-clusters', 'ahead', 'older', 'unknown'] as const;

export interface UnrestoredMachine {
  readonly reason: (typeof unrestoredMachineReasons)[number];
  readonly address: string;
}

export interface BackupHealth {
  /** When the newest backup was last known to be up to date. Null if there is no backup. */
  readonly savedAt: number | null;
  /** The error of the last backup attempt. Absent if it succeeded. */
  readonly problem?: string | undefined;
}

export interface DueEtcdMaintenance {
  readonly work: 'restart' | 'defragment';
  /** Why the maintenance failed or is impossible. Absent if it only waits for its turn. */
  readonly problem?: string | undefined;
  /** The work frees a full etcd, so it needs no turn. The flag briefly outlives etcd's alarm. */
  readonly isForAlarm?: true;
}

/** Whether the database file has reached 80 % of its quota. */
export function isDatabaseFull({
  member,
}: {
  readonly member: { readonly databaseBytes: number; readonly quotaBytes: number } | null;
}): boolean {
  return member !== null && member.databaseBytes >= 0.8 * member.quotaBytes;
}

/** The disk space for etcd's write-ahead log, which is preallocated in files of 64 MB. */
const logBytes = 128 * 1024 ** 2;

/** Returns the free disk space with which a backup leaves etcd enough room. */
export function diskBytesForBackup(databaseBytes: number): number {
  return 4 * databaseBytes + logBytes;
}

/** Whether the disk has less room than a backup needs. */
export function isDiskLow(health: Pick<ServerHealth, 'member' | 'freeBytes'>): boolean {
  const { member, freeBytes: free } = health;
  return member !== null && free !== null && free < diskBytesForBackup(member.databaseBytes);
}

/** Whether the server's certificate expires within 30 days. */
export function isCertificateExpiring(health: ServerHealth, now: number): boolean {
  const end = health.certificateExpiresAt;
  return end !== null && end - now < 30 * 86_400_000;
}

/**
 * The lock that lets one server take its etcd member down for maintenance, stored under
 * `roster/turn`. It has no lease, because the member may stay down while its server is
 * unresponsive.
 */
export interface EtcdMaintenanceLock {
  readonly machine: string;
  readonly work: DueEtcdMaintenance['work'];
  /** An operator has accepted that units with `OnPartition=stop` may stop. */
  readonly isConfirmed: boolean;
  /**
   * Why the maintenance failed. The server has then stopped acting, so the record no longer blocks
   * reboots. It only keeps the other servers from repeating the failure.
   */
  readonly problem?: string | undefined;
  readonly modRevision: Revision;
}

/** Returns the server that may be maintaining its etcd member now, or null. */
export function serverInMaintenance(turn: EtcdMaintenanceLock | null | undefined): string | null {
  return turn == null || turn.problem !== undefined ? null : turn.machine;
}
