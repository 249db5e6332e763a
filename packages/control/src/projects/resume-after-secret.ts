import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Origin } from '@muster/core/model/unit';
import { currentProjectRevision, isRolledOut } from '@muster/core/projects/pending-writes';
import { blockingFailure } from '@muster/core/status/failed-change';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';

/**
 * Finds the units whose rolling update is halted by a failure that is older than a secret they
 * need. Their copies have gone back to the old file, so only a retry lets the rollout go on. A
 * retry writes the update's record, so each value of a secret causes at most one.
 */
export function unitsToResume(snapshot: ClusterSnapshot): { unit: string; origin: Origin }[] {
  return [...snapshot.changes.values()].flatMap(({ failures, modRevision }) =>
    failures.flatMap((failure) => {
      const unit = snapshot.units.get(failure.unit);
      const project = snapshot.projects.get(unit?.project?.name ?? '');
      if (unit === undefined || project === undefined || isRolledOut(project)) return [];
      if (currentProjectRevision(snapshot, project)?.isAtomicByDefault !== true) return [];
      const { isOnce, credentials } = unitFactsIn(snapshot, unit.name, unit.hash);
      if (isOnce || blockingFailure(snapshot, unit) !== failure) return [];
      const needed = credentials
        .filter(({ isOptional }) => !isOptional)
        .map(({ name }) => snapshot.credentials.get(name));
      const newer = needed.find((secret) => (secret?.modRevision ?? 0) > modRevision);
      if (newer === undefined || needed.includes(undefined)) return [];
      return { unit: unit.name, origin: newer.origin };
    }),
  );
}
