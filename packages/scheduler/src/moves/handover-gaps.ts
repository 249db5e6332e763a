import {
  currentProjectRevision,
  handoversOf,
  previousDataOwners,
  renamedUnitsOf,
  templateOrName,
} from '@muster/core';
import { holderOf } from '../hosts/unit-status.ts';
import { isUp } from '../model/is-up.ts';
import type { Model } from '../model/model.ts';
import { removalOf, workloadOf } from '../model/workload.ts';

/**
 * For an instance of a template that a rollout replaces step by step, as in a rename, returns the
 * new units that are not up although their predecessors are gone. They count as down in its group.
 */
export function missingSuccessorsOf(model: Model, name: string): string[] {
  const { snapshot } = model;
  const unit = snapshot.units.get(name);
  if (unit === undefined || removalOf(snapshot, unit) === 'never') return [];
  const project = snapshot.projects.get(unit.project?.name ?? '');
  const revision = project && currentProjectRevision(snapshot, project);
  const own = templateOrName(name);
  if (revision == null || workloadOf(model, own).remaining.length > 0) return [];
  const steps = handoversOf(revision)
    .filter((handover) => handover.steps.some(({ ends }) => ends.map(templateOrName).includes(own)))
    .flatMap((handover) => handover.steps);
  const successors = [...steps.flatMap(({ starts }) => starts), ...renamedUnitsOf(snapshot, name)];
  const exists = (each: string): boolean => snapshot.units.has(each);
  const later = steps.flatMap(({ ends, starts }) => (ends.some(exists) ? starts : []));
  return [...new Set(successors.map(templateOrName))].flatMap((template) => {
    const down = workloadOf(model, template)
      .remaining.map((each) => each.name)
      .filter((each) => !isUp(model, each) && !previousDataOwners(snapshot, each).some(exists));
    // Any instance may take freed room, so those that still wait for room are only counted.
    const waiting = later.filter((each) => templateOrName(each) === template && exists(each));
    const unplaced = down.filter((each) => holderOf(snapshot, each) === undefined);
    const spared = new Set(unplaced.toReversed().slice(0, waiting.length));
    return down.filter((each) => !spared.has(each));
  });
}
