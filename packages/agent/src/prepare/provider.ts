import type { QuadletSource } from '@muster/core/interfaces/containers';
import type { Assignment } from '@muster/core/model/assignment';
import type { Revision } from '@muster/core/model/unit';
import type { PendingDownload } from '@muster/core/model/unit-state';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import type { UnitFileReader, UnitInput, UnitTask } from '../decide/unit-task.ts';

/** Gets one kind of thing that units need before they start. providers.ts lists all of them. */
export interface Provider {
  /** A quick test of a unit file. If it is false, `need` is not called. */
  mayBeNeeded(text: string, unit: string): boolean;
  /** Returns the work that the task must wait for, or null. It must not have side effects. */
  need(task: UnitTask, unit: UnitToPrepare): PreparationStep | null;
  /** Like `need`, for a start of the unit file that is on disk, whose stored text was not read. */
  needForWritten?(task: UnitTask): PreparationStep | null;
  /** Like `need`, for an assignment with `isUpdate`. `before` is the hash of the file on disk. */
  needForUpdate?(unit: string, before: string, text: string): PreparationStep | null;
  /** Set if the result can go stale. It is redone for each revision, and after later providers. */
  readonly expires?: true;
  /** A loop, run by the agent, that keeps the results current and removes unused ones. */
  readonly controller?: {
    run(signal: AbortSignal): Promise<void>;
    /** Passes all units of this machine, and `acceptedAt` of their `AgentSnapshot`. */
    setUnits(units: readonly UnitInput[], acceptedAt?: Revision): void;
    /** Takes the place of `setUnits` after a boot without etcd. The machine may have more units. */
    setOfflineUnits?(units: readonly UnitInput[], files: UnitFileReader): void;
  };
  /** After a call of the listener, units whose preparation has failed are tried again at once. */
  onChange?(listener: () => void): Unsubscribe | undefined;
}

export interface UnitToPrepare {
  readonly text: string;
  readonly isRunning: boolean;
  readonly assignment: Assignment | null;
}

/** A preparation step. It must be repeatable and not touch running units. Users see its errors. */
export type PreparationStep = (attempt: PreparationAttempt) => Promise<void>;

/** One attempt to make a unit ready. The providers work on it one after the other. */
export interface PreparationAttempt {
  readonly hash: string;
  /** Aborts when the unit no longer needs the result. */
  readonly signal: AbortSignal;
  /** Publishes the download that the unit waits for. */
  readonly progress: (download: PendingDownload) => void;
  /** The unit file to write. It begins as the stored one. */
  text: string;
  /** The container image that the unit brings along in a bundle, if any. */
  storedImage: Required<QuadletSource>['storedImage'];
  /** The service that podman has generated. Retries for the same file reuse it. */
  generated: string | null;
  /** The `credentialRevision` that the installed credentials satisfy, or 0 if it is not known. */
  providedRevision: Revision;
}
