import type { DataOperationState } from '@muster/core/model/data-operation';
import type { DesiredState } from '@muster/core/model/unit';
import type { Clock } from '@muster/core/runtime/clock';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import type { UnitFile } from '@muster/core/unit-file/parser';
import type {
  DataMovePlanBody,
  DataRestorePlanBody,
  ExecsStoppedBody,
  ExecTargetBody,
  MoveBegunBody,
  MoveRequest,
  UnitWriteRequest,
} from '@muster/protocol/bodies';

/** A machine has not answered. The same step may succeed later. */
export class ContactLostError extends CommandFailedError {}

export class MachineAbsentError extends ContactLostError {
  readonly machine: string;

  constructor(machine: string, hostname: string) {
    super(`${hostname} is down`);
    this.machine = machine;
  }
}

/** A step has not run to its end. The message may contain its error output. */
export class StepKilledError extends ContactLostError {}

/** A machine has not given its lock, usually because another operation or a former leader has it. */
export class LockRefusedError extends CommandFailedError {}

/** The units have their new data, but one of them has not come up. */
export class StartFailedError extends CommandFailedError {}

/** A unit that has not come up with its new data. */
export interface FailedStart {
  readonly unit: string;
  readonly why: string;
  /** A user has stopped it, so the operation must not start it again, with whichever data. */
  readonly isStopped?: true;
}

export interface CopyOptions {
  /** Whether the units still write to the directory, so that the copy may be incomplete. */
  readonly isLive: boolean;
  readonly comparesContent: boolean;
  readonly signal: AbortSignal;
  readonly onBytes: (bytes: number) => void;
}

/** With `command`, the step is the line of `RestoreCommand=`, and a success prints `restore-done`. */
export type DataScript = 'move' | 'restore' | 'command';

/** Runs the steps of a script on one machine. */
export interface DataSteps {
  /** Takes the machine's lock, which ends with the connection. @returns a function that frees it */
  lock(): Promise<() => void>;
  /**
   * Returns the step's output.
   * @throws {CommandFailedError} with its error output
   * @throws {ContactLostError} also for every step after the lock was lost
   */
  run(
    step: string,
    args: readonly string[],
    signal?: AbortSignal,
    onOutput?: (text: string) => void,
  ): Promise<string>;
  /** Copies a directory to its work directory on the other machine. */
  copyTo(target: this, path: string, options: CopyOptions): Promise<void>;
}

export interface StoredUnitFile extends UnitFile {
  readonly desiredState: DesiredState;
  readonly project?: string | undefined;
  /** Only the leader knows it. */
  readonly modRevision?: number;
}

/** The calls to the cluster. The leader makes them directly, and musterctl through the API. */
export interface DataCluster {
  unit(name: string): Promise<StoredUnitFile | null>;
  pins(): Promise<readonly { readonly unit: string; readonly machine: string }[]>;
  dataMovePlan(name: string, machine: string): Promise<DataMovePlanBody>;
  dataRestorePlan(name: string, machine: string): Promise<DataRestorePlanBody>;
  /** @returns the etcd revision of the write @throws after a conflict */
  writeUnits(requests: readonly UnitWriteRequest[]): Promise<number>;
  moveUnit(
    name: string,
    machine: string,
    consent: Omit<MoveRequest, 'machine'>,
  ): Promise<MoveBegunBody>;
  stopRuns(name: string, machine: string): Promise<ExecsStoppedBody>;
  runPlace(name: string, machine: string): Promise<ExecTargetBody>;
  /** @throws if a unit fails to reach the state */
  awaitUnits(units: readonly string[], until: DesiredState, afterRevision: number): Promise<void>;
  /** Waits until no move of the unit is under way. @returns why the move has failed, if it has */
  awaitMove(name: string, afterRevision: number): Promise<string | undefined>;
}

/** The services that a move or restore needs from the program that carries it out. */
export interface DataOperationHost {
  readonly cluster: DataCluster;
  readonly clock: Pick<Clock, 'now'>;
  /** Aborts when the user cancels the operation. */
  readonly canceled: AbortSignal;
  state(): DataOperationState;
  /** Stores changes of the state, so that they outlast this process. */
  save(changes: Partial<DataOperationState>): Promise<void>;
  /** Throws if another process has taken the operation over. It is called before each step. */
  assertInCharge(): Promise<void>;
  /** Returns the unit in which the steps run, once the machine has loaded it. */
  helperOn(machine: string): Promise<ExecTargetBody>;
  steps(place: ExecTargetBody, script: DataScript, id: string): DataSteps;
  /**
   * Waits until the launched units have stayed up, and else returns one that has failed. musterctl
   * lacks this, because it waits for the units after the operation.
   */
  awaitStart?(units: readonly string[]): Promise<FailedStart | null>;
  hostnameOf(machine: string): string;
  say(line: string): Promise<void>;
  /** Reports how much the current copy or download has transferred. */
  showBytes(bytes: number): void;
  /**
   * Decides whether to try again after an error, and pauses before it returns true.
   * @throws if this process must leave the operation as it is
   */
  shouldRetry(error: unknown): Promise<boolean>;
}
