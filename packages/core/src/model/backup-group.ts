/** Describes the backup that covers a unit. All units that `MachineOf=` ties together share one. */
export interface BackupGroup {
  /** The member that has `Backup=`. */
  readonly unit: string;
  readonly project: string;
  /** The project has limits, and so another secret. */
  readonly isConfined?: true;
  /** The directories that the backup copies. */
  readonly paths: readonly string[];
}

/** The directories of a backup group, or of a single unit that no backup covers. */
export type GuardedData = Pick<BackupGroup, 'unit' | 'paths'>;

/** Why a machine that lacks the data of a unit or a backup group does not start it yet. */
export interface AwaitedData {
  /** In a backup group, this is the member that has `Backup=`. */
  readonly unit: string;
  /** There have been data, so a user has to act. Otherwise the machine is still asking the storage. */
  readonly needsRestore?: true;
}

/** A unit with `Backup=` that has started without data before its storage had answered. */
export interface UncheckedStart {
  readonly unit: string;
  /** The storage has answered since, and has older snapshots. */
  readonly hasSnapshots?: true | undefined;
}

export function isSameBackupGroup(a: BackupGroup | undefined, b: BackupGroup | undefined): boolean {
  return a?.unit === b?.unit && a?.project === b?.project && a?.paths.join() === b?.paths.join();
}
