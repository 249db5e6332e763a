import { wayBackLine, wayBackOf } from '@muster/core/data/way-back';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import {
  canUndoDataRestore,
  machineNeededBy,
  otherSnapshotAdvice,
} from '@muster/core/model/data-operation';
import type { DataOperation } from '@muster/core/model/data-operation';
import { downClause, downServices } from '@muster/core/status/service-impact';
import { shortList } from '@muster/core/text/first-few';
import type { ProblemEvidence, ProblemFinder } from './finder.ts';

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
      const { unit, units, phase, launched } = operation;
      const cause =
        operation.kind === kind && phase !== 'over' ? explain(evidence, operation) : null;
      if (cause === null) return [];
      const down = downServices(snapshot, launched);
      const outcome = down.length === 0 ? '' : `, and ${downClause(down)}`;
      const title = `The ${kind} of ${unit} is unfinished${outcome}`;
      return { subject: unit, title, ...cause, units };
    });
    return [findings, findInClients(evidence)].flat();
  };
}

/** It leaves out the error of a step, which may quote secrets that readers must not see. */
function explain(
  { snapshot, now }: ProblemEvidence,
  operation: DataOperation,
): { why: string; remedy: string } | null {
  const { machines } = snapshot;
  const { unit, phase, result, waitsFor } = operation;
  const steps = wayBackOf(snapshot, unit, now).map(wayBackLine);
  const needed = machineNeededBy(operation);
  if (!machines.has(needed) && phase !== 'copying')
    steps.unshift(
      `Start ${needed}, or repair its network. If it is lost for good, make sure that it is off.`,
    );
  const remedy = (...first: string[]): string => [...first, ...steps].join('\n');

  if (result === 'abandoned')
    return {
      why: 'It is not continued, because it may come from a backup: the cluster was restored, or its leader has joined, since the request.',
      remedy: remedy('Find out which machine has the complete data before you start the units.'),
    };
  if (result !== undefined)
    return {
      why: 'It has failed, and its units may be stopped.',
      remedy: [
        remedy('See the error: musterctl data status'),
        ...otherWaysAfterFailure(snapshot, operation),
      ].join('\n'),
    };
  if (waitsFor !== undefined) return { why: `It waits: ${waitsFor}`, remedy: remedy() };
  if (phase === 'copying') return null;
  return {
    why: 'It is under way, and has stopped its units.',
    remedy: remedy('See its progress: musterctl data status'),
  };
}

/** These ways back need something that only the user can choose, or wait for. */
function otherWaysAfterFailure({ machines }: ClusterSnapshot, operation: DataOperation): string[] {
  const { kind, isUndo, snapshot, original } = operation;
  if (kind === 'move' || isUndo) return [];

  const isAway = canUndoDataRestore(operation) && !machines.has(original?.machine ?? '');
  return [
    ...(snapshot === 'empty' ? [] : [otherSnapshotAdvice(operation)]),
    ...(isAway ? ['If the machine with the old data returns, you can go back to them.'] : []),
  ];
}

/** After this time, a restore is an unlikely cause of a failure, and its undo would cost too much. */
const restoreBlameMs = 24 * 3_600_000;

/** Returns the remedy for a failing unit that has not come up with the data of a recent restore. */
export function failedRestoreAdvice(
  snapshot: ClusterSnapshot,
  unit: string,
  now: number,
): { remedy: string } | null {
  const restore = [...snapshot.dataOperations.values()].find(
    (each) => each.hasStartFailed && each.units.includes(unit) && canUndoDataRestore(each),
  );
  if (restore === undefined || now - (restore.endedAt ?? 0) > restoreBlameMs) return null;

  const undo = wayBackOf(snapshot, restore.unit, now).filter(({ code }) => code === 'undo');
  const repair = 'It did not come up after its restore. Correct the cause that its log shows.';
  return { remedy: [repair, ...undo.map(wayBackLine)].join('\n') };
}

/**
 * A move or restore that fails can return to the old data only while their machine is in the cluster.
 * Forgetting it would also start the units empty, although a complete copy may be on its way.
 */
export function adviceDuringOperation({ snapshot }: ProblemEvidence, id: string): string | null {
  const operations = [...snapshot.dataOperations.values()].filter(
    ({ unit, phase, original }) =>
      phase !== 'over' && [original?.machine, snapshot.pins.get(unit)?.machine].includes(id),
  );
  if (operations.length === 0) return null;
  const kinds = [...new Set(operations.map(({ kind }) => kind))].join(' or ');
  const names = shortList(operations.map(({ unit }) => unit));
  const data = operations.every(({ original }) => original?.machine === id)
    ? 'the old data'
    : 'data';
  return `${id} has ${data}, so keep it in the cluster until the ${kinds} of ${names} has ended.`;
}
