import { holdingFailure, storedFacts, templateOf, waitsForTurn } from '@muster/core';
import type { ChangeFailure, ClusterSnapshot, Unit } from '@muster/core';
import type { FailedChangeBody, FailedChangesBody } from '@muster/protocol';
import { holdersOf } from './failed-file.ts';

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
  const next = nextAfterStop(snapshot, name, failure);
  return { name, unit, reason, next, ...(project === undefined ? {} : { project }) };
}

/** Without a check, a stop of the failed instance lets the change go on. */
function nextAfterStop(
  snapshot: ClusterSnapshot,
  template: string,
  failure: ChangeFailure,
): string | null {
  const failed = snapshot.units.get(failure.unit);
  if (failed?.desiredState !== 'launched' || templateOf(failed.name) !== template) return null;
  if (storedFacts(snapshot, failed.name, failure.hash).requirements.check !== null) return null;
  const waits = (unit: Unit): boolean =>
    unit !== failed &&
    unit.desiredState === 'launched' &&
    templateOf(unit.name) === template &&
    holdingFailure(snapshot, unit)?.id === failure.id &&
    holdersOf(snapshot, unit.name).some((copy) => waitsForTurn(unit, copy));
  const names = [...snapshot.units.values()].filter(waits).map(({ name }) => name);
  return names.sort()[0] ?? null;
}
