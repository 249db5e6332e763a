import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { JobRuns } from '../model/job-run.ts';

/**
 * Returns the run records of the jobs that a project has, or had in a stored revision. A name that
 * has another owner by now is left out.
 */
export function jobRunsOfProject(
  { runs, units, projectRevisions }: Pick<ClusterSnapshot, 'runs' | 'units' | 'projectRevisions'>,
  project: string,
): JobRuns[] {
  const revisions = [...(projectRevisions.get(project)?.values() ?? [])];
  return [...runs.values()].filter(({ unit }) =>
    units.has(unit)
      ? units.get(unit)?.project?.name === project
      : revisions.some((each) => each.units.has(unit) || each.dropped.has(unit)),
  );
}
