import type { Origin, Revision } from './unit.ts';

/**
 * The phases of a move with data or a restore of data. Each is stored before its work begins.
 * - `copying`: the data are copied or downloaded, and nothing has been stopped.
 * - `stopped`: the data are copied or downloaded, and the units may be stopped.
 * - `switching`: the pin or the directories may change, so it is too late to cancel.
 * - `starting`: the data are complete. The units may write to them, so they are never replaced again.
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
export interface SnapshotSource {
  readonly unit: string;
  /** The secret of this project opens the repository. */
  readonly project: string;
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

/** A restore cannot return to its old data once it has stopped the units. */
export function canCancelDataOperation({ kind, phase }: DataOperationState): boolean {
  return phase === 'copying' || (kind === 'move' && phase === 'stopped');
}

/** Returns the command that follows an operation, or continues it after a failure. */
export function dataOperationCommand(
  { kind, unit, snapshot }: Pick<DataOperationState, 'kind' | 'unit' | 'snapshot'>,
  target: string,
): string {
  if (kind === 'move') return `musterctl move --with-data ${unit} ${target}`;
  return `musterctl data restore ${snapshot === 'empty' ? '--empty ' : ''}${unit}`;
}
