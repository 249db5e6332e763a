import type { Revision, Unsubscribe } from '@muster/core';
import type { UnitInput, UnitTask } from '../decide/unit-task.ts';

/** Gets one kind of thing that units need before they start. providers.ts lists all of them. */
export interface Provider {
  /** A quick test of a unit file. If it is false, `need` is not called. */
  mayBeNeeded(text: string): boolean;
  /** Returns the work that the task has to wait for, or null. Each pass calls it, so it only reads. */
  need(
    task: UnitTask,
    unit: { readonly text: string; readonly isRunning: boolean },
  ): Provide | null;
  /** The result gets old. It is provided for each revision of a task, and again after later work. */
  readonly expires?: true;
  /** Keeps the results current, and removes those that no unit needs. The agent runs it. */
  readonly keeper?: {
    run(signal: AbortSignal): Promise<void>;
    setUnits(units: readonly UnitInput[]): void;
    /** After a call of the listener, units whose preparation has failed are tried again at once. */
    onChange(listener: () => void): Unsubscribe;
  };
}

/** It may be repeated, and changes nothing that runs. The message of an error is for the user. */
export type Provide = (attempt: Attempt) => Promise<void>;

/** One attempt to make a unit ready. The providers work on it one after the other. */
export interface Attempt {
  readonly hash: string;
  /** Aborts when the unit no longer needs the result. */
  readonly signal: AbortSignal;
  /** Publishes the name of the download that the unit waits for. */
  readonly progress: (pulling: string) => void;
  /** The unit file to write. It begins as the stored one. */
  text: string;
  /** The output of a generator. Later attempts for the same file get it too. */
  generated: string | null;
  /** As in `UnitCheckpoint`. */
  providedRevision: Revision;
}
