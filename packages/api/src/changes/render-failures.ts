import { nextAfterStop } from '@muster/core';
import type { ChangeFailure, ClusterSnapshot } from '@muster/core';
import type { FailedChangeBody, FailedChangesBody } from '@muster/protocol';

export function renderFailedChanges(snapshot: ClusterSnapshot): FailedChangesBody {
  const changes = [...snapshot.changes.values()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap(({ name, failures }) => failures.map((each) => renderFailure(snapshot, name, each)));
  return { revision: snapshot.revision, changes };
}

/** @param name - as in `Change` */
export function renderFailure(
  snapshot: ClusterSnapshot,
  name: string,
  failure: ChangeFailure,
): FailedChangeBody {
  const { unit, reason } = failure;
  const project = snapshot.units.get(unit)?.project?.name;
  const isLaunched = snapshot.units.get(unit)?.desiredState === 'launched';
  const next = (isLaunched ? nextAfterStop(snapshot, failure)?.[0] : null) ?? null;
  return { name, unit, reason, next, ...(project === undefined ? {} : { project }) };
}
