import { olderMachines } from '@muster/core';
import type { ClusterSnapshot, Feature } from '@muster/core';
import { HttpError } from './http-error.ts';

/** @throws {HttpError} 409 when a musterd that may become the leader would ignore the request */
export function assertHeeded(snapshot: ClusterSnapshot, feature: Feature = 'moves'): void {
  const problem = olderVersionProblem(snapshot, feature);
  if (problem !== null) throw new HttpError(409, 'older-version', problem);
}

/** Names a musterd that does not know the feature. null: all do. */
export function olderVersionProblem(snapshot: ClusterSnapshot, feature: Feature): string | null {
  const [id] = olderMachines(snapshot, feature);
  if (id === undefined) return null;
  const machine = snapshot.machines.get(id);
  const name = machine === undefined ? id : `${id} (${machine.hostname})`;
  return `the musterd of machine ${name} is too old and would ignore this: upgrade it first`;
}
