import { handoverWorkload } from '@muster/core/projects/handovers';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { previousDataOwners, renamedUnitsOf } from '@muster/core/projects/renamed-units';
import { templateOf, templateOrName } from '@muster/core/unit-file/unit-name';
import { isUp } from '../model/is-up.ts';
import type { Model } from '../model/model.ts';
import { removalOf, workloadOf } from '../model/workload.ts';

/**
 * For an instance of a template that a rollout replaces step by step, as in a rename, returns the
 * new units that are not up although their predecessors are gone. They count as down in its group.
 */
export function missingSuccessorsOf(model: Model, name: string): string[] {
  const { snapshot } = model;
  const [unit, own] = [snapshot.units.get(name), templateOf(name)];
  if (unit === undefined || own === null || removalOf(snapshot, unit) === 'never') return [];
  const project = snapshot.projects.get(unit.project?.name ?? '');
  const revision = project && currentProjectRevision(snapshot, project);
  if (revision == null || workloadOf(model, own).remaining.length > 0) return [];
  const { old, wanted, size } = handoverWorkload(snapshot, revision, [name]);
  // Any instance may take freed room, so the gaps are only counted.
  const others = [...wanted, ...old].filter((each) => templateOf(each) !== own);
  const down = others.filter((each) => !isUp(model, each));
  const gaps = Math.max(0, size - (old.length + wanted.length - down.length));
  const withData = [...new Set(renamedUnitsOf(snapshot, name).map(templateOrName))]
    .flatMap((template) => workloadOf(model, template).remaining.map((each) => each.name))
    .filter((each) => !previousDataOwners(snapshot, each).some((n) => snapshot.units.has(n)));
  return [
    ...new Set([...down.sort().slice(0, gaps), ...withData.filter((each) => !isUp(model, each))]),
  ];
}
