import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import {
  canUndoDataRestore,
  effectiveDataOperation,
  machineNeededBy,
} from '../model/data-operation.ts';
import type { DataOperation } from '../model/data-operation.ts';

/**
 * What a request to go back does:
 * - `begin`: a new operation takes the units' desired states as they are.
 * - `resume`: it also launches the units that the earlier operation has left stopped.
 * - `follow`: the operation under way is returned.
 * - `busy`, `nothing` and `already`: it is refused, for that reason.
 */
type GoBackRule = 'begin' | 'resume' | 'follow' | 'busy' | 'nothing' | 'already';

interface Rules {
  readonly undo: GoBackRule;
  readonly useCopy: 'begin' | 'resume' | 'busy';
  /** `unneeded` spares the copies that the unfinished operation may need. */
  readonly removeCopy: 'any' | 'unneeded' | 'busy';
}

/** What `data undo`, `data use-copy` and `data remove-copy` do in each state of a unit's data. */
export const dataStateRules = {
  /** There was no operation, or it was a move, or a restore that has replaced no complete data. */
  settled: { undo: 'nothing', useCopy: 'begin', removeCopy: 'any' },
  /** A restore has ended, and knows the data that it has replaced. */
  restored: { undo: 'begin', useCopy: 'begin', removeCopy: 'any' },
  /** The units have gone back to older data. */
  returned: { undo: 'already', useCopy: 'begin', removeCopy: 'any' },
  /** A restore was ended by force, so its units may be unloaded, and still at their old place. */
  restoreEnded: { undo: 'resume', useCopy: 'resume', removeCopy: 'any' },
  /** Another operation was ended by force, so its units may be stopped. */
  ended: { undo: 'nothing', useCopy: 'resume', removeCopy: 'any' },
  /** A restore or a return has failed halfway, and knows the old data. */
  restoreFailed: { undo: 'resume', useCopy: 'resume', removeCopy: 'unneeded' },
  /** Another operation has failed halfway. */
  failed: { undo: 'nothing', useCopy: 'resume', removeCopy: 'unneeded' },
  /** The leader works on a move or restore. */
  running: { undo: 'busy', useCopy: 'busy', removeCopy: 'busy' },
  /** The same, but the machine that is to get the data is down. */
  targetLost: { undo: 'busy', useCopy: 'resume', removeCopy: 'unneeded' },
  /** The same for a restore that knows old data on another machine. */
  restoreTargetLost: { undo: 'resume', useCopy: 'resume', removeCopy: 'unneeded' },
  /** The leader works on a return to older data. */
  returning: { undo: 'follow', useCopy: 'busy', removeCopy: 'busy' },
  /** The same, but the machine with those data is down. */
  returnTargetLost: { undo: 'follow', useCopy: 'resume', removeCopy: 'unneeded' },
} as const satisfies Record<string, Rules>;

type DataState = keyof typeof dataStateRules;

/** Names the state in which the latest operation of a unit has left its data. */
export function dataStateOf(
  { machines }: Pick<ClusterSnapshot, 'machines'>,
  latest: DataOperation | undefined,
): DataState {
  if (latest === undefined) return 'settled';
  const operation = effectiveDataOperation(latest);
  const { kind, result, phase, isUndo, to, original, wayBack } = operation;
  const canUndo = canUndoDataRestore(operation);

  if (result === undefined && isUndo)
    return machines.has(original?.machine ?? to) ? 'returning' : 'returnTargetLost';
  if (result === undefined) {
    if (machines.has(to))
      return machines.has(machineNeededBy(operation)) ? 'running' : 'targetLost';
    return kind === 'restore' && original !== undefined && original.machine !== to
      ? 'restoreTargetLost'
      : 'targetLost';
  }
  if (phase !== 'over') return canUndo ? 'restoreFailed' : 'failed';
  if (result === 'abandoned') return canUndo ? 'restoreEnded' : 'ended';
  // 0.6.0 has stored even an undo that a machine has refused, in place of the restore's record.
  if (canUndo) return isUndo ? 'restoreEnded' : 'restored';
  return wayBack === 'done' ? 'returned' : 'settled';
}

/** Returns the unfinished operation on a unit's data, which may be stored for a unit tied to it. */
export function latestDataOperationOf(
  { dataOperations }: Pick<ClusterSnapshot, 'dataOperations'>,
  unit: string,
): DataOperation | undefined {
  const unfinished = [...dataOperations.values()].find(
    ({ phase, units }) => phase !== 'over' && units.includes(unit),
  );
  return unfinished ?? dataOperations.get(unit);
}
