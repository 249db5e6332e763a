import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { DataOperation } from '@muster/core/model/data-operation';
import { RequestError } from '../common/errors.ts';

function unfinishedOperationOf(
  snapshot: ClusterSnapshot,
  units: readonly string[],
): DataOperation | undefined {
  return [...snapshot.dataOperations.values()].find(
    (each) => each.phase !== 'over' && each.units.some((unit) => units.includes(unit)),
  );
}

/** Returns why no other move or restore may touch the data of these units, or null. */
export function dataOperationRefusal(
  snapshot: ClusterSnapshot,
  units: readonly string[],
): string | null {
  const operation = unfinishedOperationOf(snapshot, units);
  if (operation === undefined) return null;
  return `a ${operation.kind} of its data is unfinished; see musterctl data status`;
}

/** @throws {RequestError} because a plain move could put the unit on a partial copy of its data */
export function assertNoRunningDataOperation(snapshot: ClusterSnapshot, name: string): void {
  const operation = unfinishedOperationOf(snapshot, [name]);
  if (operation === undefined || operation.result !== undefined) return;
  throw new RequestError(
    'not-now',
    `${name} cannot be moved now: ${dataOperationRefusal(snapshot, [name])}`,
  );
}
