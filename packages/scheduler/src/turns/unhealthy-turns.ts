import { maxUnavailableCount } from '@muster/core/options/availability';
import { lastHealthyVersion } from '@muster/core/status/failed-change';
import { templateOf } from '@muster/core/unit-file/unit-name';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { healthStatusOn, servesWhileUnhealthy } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';

/**
 * Decides whether an active but unhealthy copy gets its turn. It counts as down, yet may answer
 * most requests, so only `MaxUnavailable=` of them are replaced at a time. A rollback to the last
 * healthy version updates all at once, except those that get the requests of a route.
 * @param group - its size, and how many members have had their turn and are not available yet
 * @returns null if the copy is healthy, inactive or has no check
 */
export function decideUnhealthyUpdate(
  model: Model,
  next: UnitSpec,
  machine: string,
  group: { readonly size: number; readonly busy: number },
): 'goes' | 'waits' | null {
  const status = healthStatusOn(model, next.name, machine);
  if (status === null || status === 'passing') return null;
  const most = maxUnavailableCount(next.requirements.availability.maxUnavailable, group.size);
  if (group.busy < Math.max(1, most)) return 'goes';
  const mayGo = isWayBack(model, next, machine) && !servesWhileUnhealthy(model, next.name, machine);
  return mayGo ? 'goes' : 'waits';
}

/** Whether the copy is to get a file that has worked before. */
function isWayBack({ snapshot }: Model, { name, hash }: UnitSpec, machine: string): boolean {
  if (snapshot.assignments.get(name)?.get(machine)?.hash === hash) return false;
  if (lastHealthyVersion(snapshot, { name, hash }) === hash) return true;
  // A completed change forgets its last healthy versions, so consult the project's revisions
  // instead.
  const owner = snapshot.units.get(name)?.project;
  if (owner === undefined) return false;
  const revision = snapshot.projectRevisions.get(owner.name)?.get(owner.revision);
  const wanted = revision?.units.get(name) ?? revision?.units.get(templateOf(name) ?? '');
  const completed = snapshot.projects.get(owner.name)?.done ?? [];
  return wanted?.hash === hash && completed.includes(revision?.restores ?? 0);
}
