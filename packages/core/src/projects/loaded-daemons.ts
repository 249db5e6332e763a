import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { isUpgraded } from '../model/releases.ts';
import { isTriggerUnit } from '../options/companions.ts';
import { isDown, processActivityOf } from '../status/activity.ts';
import { isInUnfinishedChange } from '../status/failed-change.ts';
import { isJobUnit } from '../unit-facts/is-job.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import type { UnitFacts } from '../unit-facts/unit-facts.ts';
import type { DueUnitWrite } from './pending-writes.ts';

/**
 * Whether a unit that stays loaded gets its new file in a rolling update. A daemon does if it runs,
 * or if its last update may have taken it down. A job does only if it has finished and left
 * something that its stop tears down.
 * @param next - the facts of the new file
 */
export function isLoadedUnitRolled(
  snapshot: ClusterSnapshot,
  { name, current, desiredState }: DueUnitWrite,
  next: UnitFacts,
): boolean {
  if (desiredState !== 'loaded' || current?.desiredState !== 'loaded' || !isUpgraded(snapshot))
    return false;
  const running = [...(snapshot.states.get(name)?.values() ?? [])].filter((each) => !isDown(each));
  if (running.length === 0 && !isInUnfinishedChange(snapshot, current)) return false;
  const before = unitFactsIn(snapshot, name, current.hash);
  if (before.isSetup) return running.every((state) => processActivityOf(state) === 'exited');
  const triggers = [...snapshot.units.values()]
    .filter((unit) => isTriggerUnit(unit.name))
    .map((unit) => ({ name: unit.name, facts: unitFactsIn(snapshot, unit.name, unit.hash) }));
  return ![before, next].some((facts) => isJobUnit({ name, facts, isLaunched: false }, triggers));
}
