import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import type { ProjectRevision } from '@muster/core/model/project';
import { isUpgraded } from '@muster/core/model/releases';
import { bumpRestartsOnMachines } from '@muster/core/model/restart-counters';
import type { Unit } from '@muster/core/model/unit';
import { isTriggerUnit } from '@muster/core/options/companions';
import { assignmentProgress } from '@muster/core/projects/unit-progress';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';

/**
 * Starts the sockets and paths again that systemd has given up because their service kept failing,
 * once that service has another file. Each such file causes one start.
 * @param changed - the units that the rollout has written
 */
export function startsOfFailedTriggers(
  snapshot: ClusterSnapshot,
  { project, number, units }: ProjectRevision,
  changed: readonly Unit[],
): UnitWrite[] {
  if (!isUpgraded(snapshot)) return [];
  return [...units.keys()].filter(isTriggerUnit).flatMap((name) => {
    const unit = snapshot.units.get(name);
    if (unit?.desiredState !== 'launched' || unit.project?.name !== project) return [];
    const states = [...(snapshot.states.get(name)?.values() ?? [])];
    const failed = states.filter(({ result }) => result?.endsWith('limit-hit'));
    const file = snapshot.files.get(unit.hash);
    if (failed.length === 0 || file === undefined) return [];
    const { triggered } = unitFactsIn(snapshot, name, unit.hash);
    const service = changed.find((each) => each.name === triggered);
    const machines = failed.flatMap(({ machine }) => {
      const copy = service && snapshot.assignments.get(service.name)?.get(machine);
      if (copy === undefined || copy.modRevision < unit.modRevision) return [];
      return assignmentProgress(snapshot, copy).state === 'done' ? machine : [];
    });
    if (machines.length === 0) return [];
    const kept = new Set(snapshot.assignments.get(name)?.keys());
    const counts = bumpRestartsOnMachines('starts', unit, { machines, kept });
    const set = { ...unit, ...counts, file, project: { name: project, revision: number } };
    return { name, expect: unit.modRevision, set };
  });
}
