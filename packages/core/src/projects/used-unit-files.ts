import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { keptCopies } from '../status/kept-copies.ts';

/** Returns the hashes of the unit files that any record refers to. */
export function usedUnitFiles(snapshot: ClusterSnapshot): Set<string> {
  const used = new Set<string>();
  for (const { hash } of snapshot.units.values()) used.add(hash);
  for (const { hash } of snapshot.placements.values()) if (hash !== undefined) used.add(hash);
  for (const byMachine of snapshot.assignments.values()) {
    for (const assignment of byMachine.values()) used.add(assignment.hash);
  }
  for (const { hash } of keptCopies(snapshot)) used.add(hash);
  for (const { lastHealthy } of snapshot.changes.values())
    for (const hash of lastHealthy.values()) used.add(hash);
  for (const revisions of snapshot.projectRevisions.values()) {
    for (const { units } of revisions.values())
      for (const { hash } of units.values()) used.add(hash);
  }
  return used;
}
