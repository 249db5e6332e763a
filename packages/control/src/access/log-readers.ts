import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { allProjects } from '@muster/core/model/access';
import { NotFoundError } from '@muster/core/runtime/errors';
import { RequestError } from '../common/errors.ts';
import { wasUnitOnMachine } from './deployer-rights.ts';

/** Whether a reader's `logs` covers a unit. It never covers a name that the cluster does not have. */
export function logsCoverUnit({ units }: ClusterSnapshot, logs: string, name: string): boolean {
  const unit = units.get(name);
  return unit !== undefined && (logs === allProjects || unit.project?.name === logs);
}

/** @throws {NotFoundError | RequestError} unless a reader with `logs` may read this journal */
export function assertLogsCover(
  snapshot: ClusterSnapshot,
  logs: string,
  { unit, machine }: { readonly unit: string; readonly machine: string },
): void {
  if (!snapshot.units.has(unit)) throw new NotFoundError(`unit "${unit}" does not exist`);
  if (!logsCoverUnit(snapshot, logs, unit))
    throw new RequestError('forbidden', `this login reads only the logs of project ${logs}`);
  if (!wasUnitOnMachine(snapshot, unit, machine)) {
    const message = `a reader can ask only the machines that have or had unit "${unit}"`;
    throw new RequestError('forbidden', message);
  }
}
