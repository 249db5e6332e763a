import { isRolledOut, wantedRevision } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';

/** Returns the machine that the preview of a project's unfinished rollout chose for the unit. */
export function rolloutPlannedMachine(snapshot: ClusterSnapshot, name: string): string | undefined {
  for (const project of snapshot.projects.values()) {
    if (isRolledOut(project)) continue;
    const machine = wantedRevision(snapshot, project)?.planned?.get(name);
    if (machine !== undefined) return machine;
  }
  return undefined;
}
