import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import {
  canCancelDataOperation,
  canUndoDataRestore,
  dataOperationCommand,
  otherSnapshotAdvice,
} from '../model/data-operation.ts';
import type { DataOperation } from '../model/data-operation.ts';
import { knowsFeature } from '../model/feature-versions.ts';
import type { ProblemFinder } from './finding.ts';

/**
 * Adds the leader's operations of one kind to those that a musterctl carries out. An operation is a
 * problem if it has stopped units or makes no progress.
 */
export function withDataOperations(
  kind: DataOperation['kind'],
  findInClients: ProblemFinder,
): ProblemFinder {
  return (evidence) => {
    const { snapshot } = evidence;
    const findings = [...snapshot.dataOperations.values()].flatMap((operation) => {
      const { unit, units, phase } = operation;
      const cause =
        operation.kind === kind && phase !== 'over' ? explain(snapshot, operation) : null;
      if (cause === null) return [];
      return { subject: unit, title: `The ${kind} of ${unit} is unfinished`, ...cause, units };
    });
    return [findings, findInClients(evidence)].flat();
  };
}

/** It leaves out the error of a step, which may quote secrets that readers must not see. */
function explain(
  snapshot: ClusterSnapshot,
  operation: DataOperation,
): { why: string; remedy: string } | null {
  const { leader, machines } = snapshot;
  const { unit, to, phase, result, waitsFor } = operation;
  const command = dataOperationCommand(operation, machines.get(to)?.hostname ?? to);
  const force = `To end it as it is, which may leave incomplete data: musterctl data cancel --force ${unit}`;
  if (result === 'abandoned')
    return {
      why: 'It is not continued, because it may come from a backup: the cluster was restored, or its leader has joined, since the request.',
      remedy: `Find out which machine has the complete data before you start the units.\n${force}`,
    };
  if (result !== undefined) {
    const steps = stepsAfterFailure(snapshot, operation, command);
    return {
      why: 'It has failed, and its units may be stopped.',
      remedy: ['See the error: musterctl data status', ...steps, force].join('\n'),
    };
  }
  if (leader !== null && !knowsFeature(leader, 'dataOperations'))
    return {
      why: `It waits, because the musterd of the leader ${leader.machine} is too old.`,
      remedy: 'Upgrade that machine.',
    };
  if (waitsFor !== undefined) {
    const end = canCancelDataOperation(operation)
      ? `To cancel it: musterctl data cancel ${unit}`
      : force;
    return { why: `It waits: ${waitsFor}`, remedy: `It goes on by itself.\n${end}` };
  }
  if (phase === 'copying') return null;
  return {
    why: 'It is under way, and has stopped its units.',
    remedy: 'It goes on by itself. See its progress: musterctl data status',
  };
}

/** The old data of a restore are newer than any snapshot, so they come first if they can be reached. */
function stepsAfterFailure(
  { machines }: ClusterSnapshot,
  operation: DataOperation,
  command: string,
): string[] {
  const { kind, unit, snapshot, original, isUndo } = operation;
  const retries = [`To try again: ${command}`];
  if (kind === 'move' || isUndo) return retries;

  if (snapshot !== 'empty') retries.push(otherSnapshotAdvice(operation));
  if (original === undefined || !canUndoDataRestore(operation)) return retries;

  const undo = `musterctl data undo ${unit}`;
  const home = machines.get(original.machine)?.hostname;
  return home === undefined
    ? [...retries, `If the machine with the old data returns, you can go back to them: ${undo}`]
    : [
        `The data from before the restore were left on ${home}. To return to them, and set the restored data aside: ${undo}`,
        ...retries,
      ];
}

/** After this time, a restore is an unlikely cause of a failure, and its undo would cost too much. */
const restoreBlameMs = 24 * 3_600_000;

/** Returns the remedy for a failing unit that has not come up with the data of a recent restore. */
export function failedRestoreAdvice(
  { dataOperations }: ClusterSnapshot,
  unit: string,
  now: number,
): { remedy: string } | null {
  const restore = [...dataOperations.values()].find(
    (each) => each.hasStartFailed && each.units.includes(unit) && canUndoDataRestore(each),
  );
  if (restore === undefined || now - (restore.endedAt ?? 0) > restoreBlameMs) return null;
  return {
    remedy: `It did not come up after its restore. Correct the cause that its log shows.\nOr set aside what it has written since the restore, and return to its old data: musterctl data undo ${restore.unit}`,
  };
}
