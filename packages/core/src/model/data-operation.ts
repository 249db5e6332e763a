import { goBackCommand } from './data-copy.ts';
import type { Origin, Revision } from './unit.ts';

/**
 * The phases of a move with data or a restore of data. Each is stored before its work begins.
 * - `copying`: the data are copied or downloaded, and nothing has been stopped.
 * - `stopped`: the data are copied or downloaded, and the units may be stopped.
 * - `switching`: the pin or the directories may change, so it is too late to cancel.
 * - `starting`: the data are complete. The units may write to them, so they are never downloaded
 *   or copied again. The phase lasts until the units are up.
 * - `reverting`: the operation has failed or was canceled, and the units return to their old data.
 * - `over`: nothing is left to do.
 */
export const dataOperationPhases = [
  'copying',
  'stopped',
  'switching',
  'starting',
  'reverting',
  'over',
] as const;

export const dataOperationKinds = ['move', 'restore'] as const;
/** An `abandoned` operation was neither finished nor undone. */
export const dataOperationResults = ['done', 'failed', 'canceled', 'abandoned'] as const;

/** The leader runs the steps of an operation in a unit whose name begins so. */
export const dataOperationHelperPrefix = 'muster-data-operation-';

/** The unit whose snapshots another unit gets. It need not exist any more. */
interface SnapshotSource {
  readonly unit: string;
  /** The secret of this project opens the repository. */
  readonly project: string;
}

/** Where the units had their data before an operation. */
export interface OriginalData {
  readonly machine: string;
  /** The id of the `DataCopy` that `musterctl data use-copy` goes back to. */
  readonly copy?: string | undefined;
  /**
   * The lines of the step `identify`, by which the directories are found again under any name. A
   * restore stores them before it renames a directory on that machine.
   */
  readonly identities?: readonly string[] | undefined;
  /** The start markers that the machine had at the same time. */
  readonly markers?: readonly string[] | undefined;
}

/** The state that a move or restore needs in order to continue after an interruption. */
export interface DataOperationState {
  readonly kind: (typeof dataOperationKinds)[number];
  readonly unit: string;
  /** The time at which it began. It also names the old directories of a move. */
  readonly id: string;
  /** The machine that a move takes the data from. */
  readonly from?: string | undefined;
  readonly to: string;
  /** The full id of the snapshot that is restored, or `empty`. */
  readonly snapshot?: string | undefined;
  /** When that snapshot was taken, in ms since the epoch. */
  readonly snapshotAt?: number | undefined;
  readonly source?: SnapshotSource | undefined;
  /** A restore goes on without the files that cannot be read. */
  readonly isPartial?: true | undefined;
  readonly phase: (typeof dataOperationPhases)[number];
  /** The units that share the machine, including `unit`. */
  readonly units: readonly string[];
  /** The units that have to be launched again. It is empty until they are stopped. */
  readonly launched: readonly string[];
  /** The units that a restore has to load again. */
  readonly loaded: readonly string[];
  /** The directories that may have a copy on the new machine. */
  readonly paths: readonly string[];
  /** The paths under which a move has left the data on the old machine. */
  readonly oldData: readonly string[];
  /** A restore without a dump has put its directories in place, and need not download them again. */
  readonly isInstalled?: true | undefined;
  /** Absent if there are no old data to go back to, and in operations stored up to 0.5.0. */
  readonly original?: OriginalData | undefined;
  /** The lines of the step `fingerprint` for the new data, from before any unit could write to them. */
  readonly fingerprints?: readonly string[] | undefined;
  /** The etcd revision at which a move has stopped the units. No unit starts without a later write. */
  readonly stopRevision?: Revision | undefined;
  /** The progress of the return to `original`. Once it is `done`, the units may write to those data. */
  readonly wayBack?: 'begun' | 'done' | undefined;
  /** The operation is `musterctl data undo` or `data use-copy`, and only returns to `original`. */
  readonly isUndo?: true | undefined;
  /** The machine that the units had before such a return. `to` is another one if it was down. */
  readonly formerMachine?: string | undefined;
  /** The units have not come up, and stay launched with the data that the operation has given them. */
  readonly hasStartFailed?: true | undefined;
  /** The operation ends as soon as the units are launched. */
  readonly skipsStartCheck?: true | undefined;
  /**
   * The restore or move whose record this one has replaced. It counts again if this operation is refused or
   * undone. A restore drops it when it begins to replace the data.
   */
  readonly previous?: PreviousRestore | undefined;
  /** How often the units have been stopped. */
  readonly attempts: number;
  readonly error?: string | undefined;
}

/** A move or restore that the leader carries out, stored under `data-operation/<unit>`. */
export interface DataOperation extends DataOperationState {
  readonly origin: Origin;
  /** The revision of the cluster at the request. It tells the operations of one unit apart. */
  readonly requestedAt: Revision;
  /** Identifies the leader's task that works on it: the mod revision that this task has replaced. */
  readonly claim?: Revision | undefined;
  /** The limit of each wait for units. It does not limit the copying. */
  readonly timeoutMs?: number | undefined;
  /** The value of `lastReturnTime` for the operation that this one has replaced. */
  readonly wentBackAt?: number | undefined;
  readonly isCanceled?: true | undefined;
  /** The lines that musterctl prints. */
  readonly messages: readonly string[];
  /** How much the current copy or download has transferred. */
  readonly bytes?: number | undefined;
  readonly waitsFor?: string | undefined;
  /** Set when the leader stops working on it. Unless the phase is `over`, a user has to act then. */
  readonly result?: (typeof dataOperationResults)[number] | undefined;
  /** In ms since the epoch. */
  readonly endedAt?: number | undefined;
  readonly modRevision: Revision;
}

/** A restore cannot be canceled once it has stopped the units. */
export function canCancelDataOperation({ kind, phase }: DataOperationState): boolean {
  return phase === 'copying' || (kind === 'move' && phase === 'stopped');
}

export type PreviousRestore = Omit<DataOperation, 'unit' | 'modRevision' | 'previous'>;

/** Returns the one before an operation that has come to nothing, and otherwise the operation. */
export function effectiveDataOperation(latest: DataOperation): DataOperation {
  const { unit, modRevision, previous, phase, result, hasStartFailed } = latest;
  const isVoid =
    phase === 'over' && !hasStartFailed && (result === 'failed' || result === 'canceled');
  return isVoid && previous !== undefined ? { ...previous, unit, modRevision } : latest;
}

/**
 * Returns when the unit last went back to other data, in ms since the epoch. A snapshot from before
 * that time may be of the data that it has left.
 */
export function lastReturnTime(latest: DataOperation | undefined, now: number): number | undefined {
  if (latest === undefined) return undefined;
  const { isUndo, wayBack, endedAt = now } = effectiveDataOperation(latest);
  return isUndo === true && wayBack === 'done' ? endedAt : latest.wentBackAt;
}

/** Whether a restore has ended, and `musterctl data undo` can return to its old data. */
export function canUndoDataRestore(latest: DataOperation): boolean {
  const { kind, result, phase, original, wayBack } = effectiveDataOperation(latest);
  if (kind !== 'restore' || result === undefined || original === undefined) return false;
  if (phase !== 'over') return true;
  return original.copy === undefined ? wayBack !== 'done' : wayBack === 'begun';
}

/** Returns the machine on which the units are going to start. */
export function machineNeededBy({ to, original, isUndo, wayBack }: DataOperationState): string {
  return isUndo || wayBack !== undefined ? (original?.machine ?? to) : to;
}

/** Returns the command that follows an operation, or continues it after a failure. */
export function dataOperationCommand(
  {
    kind,
    unit,
    snapshot,
    isUndo,
    original,
  }: Pick<DataOperationState, 'kind' | 'unit' | 'snapshot' | 'isUndo' | 'original'>,
  target: string,
): string {
  if (kind === 'move') return `musterctl move ${unit} ${target}`;
  if (isUndo && original?.copy !== undefined) return goBackCommand({ unit, id: original.copy });
  if (isUndo) return `musterctl data undo ${unit}`;
  return `musterctl data restore ${snapshot === 'empty' ? '--empty ' : ''}${unit}`;
}

/** Says how to repeat a failed restore with another snapshot from the same source. */
export function otherSnapshotAdvice({
  unit,
  source,
}: Pick<DataOperationState, 'unit' | 'source'>): string {
  const project = source?.project ? `${source.project}/` : '';
  const from = source === undefined ? '' : ` --from ${project}${source.unit}`;
  return `To try another snapshot from "musterctl data list ${unit}${from}", add:${from} --snapshot ID`;
}
