import { hasBackupStorage } from '../data/backup-job.ts';
import { currentFactsOf } from '../data/directories.ts';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { crashCodes, unitCodes } from './consequences.ts';
import type { ClusterProblem, ProblemEvidence } from './finding.ts';
import { isWantedService } from './service-impact.ts';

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

/** Mentions the backup of a service that crashes, because muster cannot tell if its data are damaged. */
export function withRestoreAdvice(
  problem: ClusterProblem,
  evidence: ProblemEvidence,
): ClusterProblem {
  const { snapshot } = evidence;
  // A rollout that the unit has stopped is the likelier cause, and has its own advice.
  if (!crashCodes.includes(problem.code) || problem.project !== undefined) return problem;
  const steps = failingStickyServices(problem, snapshot)
    .filter((unit) => currentFactsOf(snapshot, unit).backup && hasBackupStorage(snapshot, unit))
    .map(
      (unit) =>
        `Only if its log shows that its data are damaged, use its backup. A restore loses what was written since: musterctl data restore ${unit}`,
    );
  if (steps.length === 0) return problem;
  const safeStep = problem.remedy ?? 'Correct the cause that its log shows.';
  return { ...problem, remedy: [safeStep, ...steps].join('\n') };
}

function failingStickyServices(
  { code, units = [] }: ClusterProblem,
  snapshot: ClusterSnapshot,
): string[] {
  if (!unitCodes.includes(code)) return [];
  return units.filter(
    (unit) => isWantedService(snapshot, unit) && currentFactsOf(snapshot, unit).isSticky,
  );
}
