import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { RollingUpdate, ChangeFailure } from '@muster/core/model/rolling-update';
import type { Unit } from '@muster/core/model/unit';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type {
  FailedChangeBody,
  FailedChangesBody,
  UnitWriteResultBody,
} from '@muster/protocol/bodies';
import { viewCatchUpTimeoutMs } from '../common/retry.ts';
import { getsLastHealthyVersion, storedFailureOfUnitFile } from './failed-file.ts';

type ChangeNote = Pick<UnitWriteResultBody, 'failedChange' | 'getsGoodFile'>;

/**
 * Returns a note for each unit whose file has failed in a rolling update. It reads the cluster only
 * if there is such a unit.
 * @param units - the units as they will be after the request
 */
export async function failedChangeFields(
  registry: UnitRegistry,
  changes: ReadonlyMap<string, RollingUpdate>,
  units: readonly Pick<Unit, 'name' | 'hash' | 'rolling' | 'desiredState'>[],
): Promise<ReadonlyMap<string, ChangeNote>> {
  const held = units.flatMap((unit) => {
    const failure = unit.rolling === undefined ? null : storedFailureOfUnitFile({ changes }, unit);
    return failure === null ? [] : { unit, failure };
  });
  if (held.length === 0) return new Map();
  const latest = Math.max(...[...changes.values()].map(({ modRevision }) => modRevision));
  const snapshot = await (await registry.cluster()).atLeast(latest, viewCatchUpTimeoutMs);
  const bodies = new Map<ChangeFailure, FailedChangeBody>();
  return new Map(
    held.map(({ unit, failure }) => {
      const render = () => renderFailedChange(snapshot, templateOrName(unit.name), failure);
      const failedChange = bodies.getOrInsertComputed(failure, render);
      const isGood =
        unit.desiredState === 'launched' && getsLastHealthyVersion(snapshot, unit, failure);
      return [unit.name, { failedChange, getsGoodFile: isGood }];
    }),
  );
}

export function renderFailedChanges(snapshot: ClusterSnapshot): FailedChangesBody {
  const changes = [...snapshot.changes.values()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap(({ name, failures }) =>
      failures.map((each) => renderFailedChange(snapshot, name, each)),
    );
  return { revision: snapshot.revision, changes };
}

/** @param name - the template or unit under which the `RollingUpdate` is stored */
function renderFailedChange(
  snapshot: ClusterSnapshot,
  name: string,
  failure: ChangeFailure,
): FailedChangeBody {
  const { unit, reason } = failure;
  const project = snapshot.units.get(unit)?.project?.name;
  const { isOnce } = unitFactsIn(snapshot, unit, failure.hash);
  return {
    name,
    unit,
    reason,
    next: null,
    ...(project === undefined ? {} : { project }),
    ...(isOnce && { isOnce }),
  };
}
