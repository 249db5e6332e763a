import { isDropped, wantedRevision } from '@muster/core';
import type { Unit } from '@muster/core';
import { rejectionReason } from '../constraints/filter.ts';
import type { Model } from '../model/model.ts';
import { holdersOf } from './turn-context.ts';

/** Whether the unit is on no present machine and none can take it. Never true with `MachineOf=`. */
export function isUnplaceable(model: Model, name: string): boolean {
  const unit = model.specs.get(name);
  if (unit === undefined || unit.requirements.machineOf.length > 0) return false;
  if (holdersOf(model, name).some(({ machine }) => model.hosts.has(machine))) return false;
  return model.schedulable.every(
    (host) => host.terminating.size === 0 && rejectionReason({ model }, unit, host) !== null,
  );
}

/**
 * Returns unplaceable instances that do not count as down: one for each instance that a rollout
 * destroys at its end. Otherwise scaling down and the rolling change would wait for each other.
 */
export function spareInstances(model: Model, template: string): string[] {
  const { snapshot, instances } = model;
  const launched = [...(instances.get(template) ?? [])]
    .sort()
    .flatMap((name) => snapshot.units.get(name) ?? [])
    .filter(({ desiredState }) => desiredState === 'launched');
  const removalOf = (unit: Unit): string => {
    const project = snapshot.projects.get(unit.project?.name ?? '');
    const revision = project === undefined ? null : wantedRevision(snapshot, project);
    const removal = revision && isDropped(revision, unit) ? revision.dropped.get(unit.name) : null;
    return removal ?? 'never';
  };
  const surplus = launched.filter((unit) => removalOf(unit) === 'last');
  if (surplus.length === 0) return [];
  const unplaceable = launched.filter(({ name }) => isUnplaceable(model, name));
  // If no instance remains to be updated, as in a rename, there is no such deadlock.
  const stranded = new Set(unplaceable);
  if (launched.every((unit) => stranded.has(unit) || removalOf(unit) !== 'never')) return [];
  return unplaceable.slice(0, surplus.length).map(({ name }) => name);
}
