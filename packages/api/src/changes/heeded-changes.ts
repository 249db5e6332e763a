import { knowsFeature } from '@muster/core';
import type { ClusterSnapshot, UnitRegistry } from '@muster/core';

/** An older leader neither obeys the records of rolling changes nor keeps them up to date. */
export function areChangesHeeded({ leader }: Pick<ClusterSnapshot, 'leader'>): boolean {
  return leader === null || knowsFeature(leader, 'checks');
}

/**
 * Reads the records that a request for these units has to obey. With an older leader there are none:
 * it would never carry out the restart or stop of a copy that is to keep its file.
 */
export async function heededChanges(
  registry: UnitRegistry,
  units: readonly string[],
): Promise<ClusterSnapshot['changes']> {
  const changes = await registry.changes(units);
  if (![...changes.values()].some(({ failures }) => failures.length > 0)) return changes;
  return areChangesHeeded((await registry.cluster()).snapshot()) ? changes : new Map();
}
