import { describeChangeFailure, describeRollback } from '@muster/core/status/change-phrases';
import type { ProblemFinder } from './finder.ts';

/** Finds failed rolling updates, except those that are already reported as a stuck rollout. */
export const findFailedChanges: ProblemFinder = ({ snapshot: { changes, units }, stuckRollouts }) =>
  [...changes.values()].flatMap(({ name, failures }) =>
    failures.flatMap((failure) => {
      const { id, unit, machine, rolledBack } = failure;
      const owner = (units.get(unit) ?? units.get(name))?.project?.name;
      if (stuckRollouts.some(({ project }) => project === owner)) return [];
      return {
        subject: `${name} ${id}`,
        title: `The rolling change of ${name} has failed`,
        why: [describeChangeFailure(failure), describeRollback(rolledBack) ?? []].flat().join('\n'),
        remedy: `Correct it, or try it again: musterctl rollout retry ${name}`,
        units: [unit],
        machines: [machine],
        causedBy: unit,
      };
    }),
  );
