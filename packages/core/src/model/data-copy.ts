import type { Revision } from './unit.ts';

/** A directory or disk image with data of a sticky unit, as its machine has found it. */
export interface FoundDirectory {
  readonly unit: string;
  /** Where the unit expects these data. */
  readonly directory: string;
  /** Where they are. It equals `directory` unless a move or restore has set them aside. */
  readonly path: string;
  /** A restore has not finished it, or a removal has begun. */
  readonly isIncomplete?: true | undefined;
  /** Absent while the unit is pinned to this machine and may write to the directory. */
  readonly measured?: DirectoryMeasurement | undefined;
}

/** A directory in which a unit has had data since it was pinned to the machine. */
export type FilledDirectory = Pick<FoundDirectory, 'unit' | 'directory'>;

/** The times are in ms since the epoch. */
export interface DirectoryMeasurement {
  readonly at: number;
  readonly bytes: number;
  /** When a file in it was last modified. */
  readonly writtenAt: number;
}

/**
 * The data of sticky units on one machine, stored under `machine-data/<machine>`. The machine
 * writes it without a lease, so that its copies stay known while it is down.
 */
export interface MachineData {
  readonly machine: string;
  readonly hostname: string;
  readonly directories: readonly FoundDirectory[];
  /** These stay listed when their data vanish, even together with all notes of the machine. */
  readonly filled?: readonly FilledDirectory[] | undefined;
  readonly modRevision: Revision;
}

interface CopyOfUnit {
  readonly unit: string;
  readonly id: string;
}

export function goBackCommand({ unit, id }: CopyOfUnit): string {
  return `musterctl data use-copy ${unit} ${id}`;
}

export function removeCopyCommand({ unit, id }: CopyOfUnit): string {
  return `musterctl data remove-copy ${unit} ${id}`;
}
