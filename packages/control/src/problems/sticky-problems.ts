import { hasOrGetsPin } from '@muster/core/data/kept-data';
import { advisedSteps, wayBackLine, wayBackOf } from '@muster/core/data/way-back';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ClusterProblem } from '@muster/core/status/finding';
import { isWantedService } from '@muster/core/status/service-impact';
import { crashCodes, unitCodes } from './consequences.ts';
import { failedRestoreAdvice } from './data-operation-problems.ts';
import type { ProblemEvidence } from './finder.ts';

/**
 * Puts the failures of sticky services before those of other units and of routes. A database
 * usually causes those, also where no `After=` says so, as with the jobs of its backup.
 */
export function withStickyServicesFirst(
  problems: readonly ClusterProblem[],
  snapshot: ClusterSnapshot,
): ClusterProblem[] {
  const start = problems.findIndex(({ code }) => [...unitCodes, 'route-failing'].includes(code));
  if (start === -1) return [...problems];
  const rest = problems.slice(start);
  const first = new Set(rest.filter((each) => failingStickyServices(each, snapshot).length > 0));
  return [...problems.slice(0, start), ...first, ...rest.filter((each) => !first.has(each))];
}

/** Offers other data for a service that crashes, because muster cannot tell if its own are damaged. */
export function withRestoreAdvice(
  problem: ClusterProblem,
  { snapshot, now }: ProblemEvidence,
): ClusterProblem {
  // A rollout that the unit has stopped is the likelier cause, and has its own advice.
  if (!crashCodes.includes(problem.code) || problem.project !== undefined) return problem;
  const steps = failingStickyServices(problem, snapshot)
    // These cases have their own advice too.
    .filter((unit) => (snapshot.dataOperations.get(unit)?.phase ?? 'over') === 'over')
    .filter((unit) => failedRestoreAdvice(snapshot, unit, now) === null)
    .flatMap((unit) => advisedSteps(wayBackOf(snapshot, unit, now)))
    // A restore that the unit has survived, or that is long ago, is not the cause.
    .filter(({ code }) => code !== 'undo');
  if (steps.length === 0) return problem;
  const remedy = [
    problem.remedy,
    'Go back to other data only if the log shows that its own are damaged.',
    ...steps.map(wayBackLine),
  ];
  return { ...problem, remedy: remedy.join('\n') };
}

function failingStickyServices(
  { code, units = [] }: ClusterProblem,
  snapshot: ClusterSnapshot,
): string[] {
  if (!unitCodes.includes(code)) return [];
  return units.filter((unit) => isWantedService(snapshot, unit) && hasOrGetsPin(snapshot, unit));
}
