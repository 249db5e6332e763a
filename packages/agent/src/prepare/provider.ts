import type { Assignment, QuadletSource, Revision, Unsubscribe } from '@muster/core';
import type { Download } from '@muster/core/files';
import type { UnitFileReader, UnitInput, UnitTask } from '../decide/unit-task.ts';

/** Gets one kind of thing that units need before they start. providers.ts lists all of them. */
export interface Provider {
  /** A quick test of a unit file. If it is false, `need` is not called. */
  mayBeNeeded(text: string): boolean;
  /** Returns the work that the task has to wait for, or null. Each pass calls it, so it only reads. */
  need(task: UnitTask, unit: PreparedUnit): Provide | null;
  /** Like `need`, for a start of the unit file that is on disk, whose stored text was not read. */
  needForWritten?(task: UnitTask): Provide | null;
  /** The result gets old. It is provided for each revision of a task, and again after later work. */
  readonly expires?: true;
  /** Keeps the results current, and removes those that no unit needs. The agent runs it. */
  readonly keeper?: {
    run(signal: AbortSignal): Promise<void>;
    /** @param acceptedAt - as in the `AgentSnapshot` of these units */
    setUnits(units: readonly UnitInput[], acceptedAt?: Revision): void;
    /** Takes the place of `setUnits` after a boot without etcd. The machine may have more units. */
    setOfflineUnits?(units: readonly UnitInput[], files: UnitFileReader): void;
  };
  /** After a call of the listener, units whose preparation has failed are tried again at once. */
  onChange?(listener: () => void): Unsubscribe | undefined;
}

export interface PreparedUnit {
  readonly text: string;
  readonly isRunning: boolean;
  readonly assignment: Assignment | null;
}

/** It may be repeated, and changes nothing that runs. The message of an error is for the user. */
export type Provide = (attempt: Attempt) => Promise<void>;

/** One attempt to make a unit ready. The providers work on it one after the other. */
export interface Attempt {
  readonly hash: string;
  /** Aborts when the unit no longer needs the result. */
  readonly signal: AbortSignal;
  /** Publishes the download that the unit waits for. */
  readonly progress: (download: Download) => void;
  /** The unit file to write. It begins as the stored one. */
  text: string;
  /** As in `QuadletSource`. */
  storedImage: Required<QuadletSource>['storedImage'];
  /** The output of a generator. Later attempts for the same file get it too. */
  generated: string | null;
  /** As in `UnitCheckpoint`. */
  providedRevision: Revision;
}
