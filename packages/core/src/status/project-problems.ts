import type { ProblemFinding } from './finding.ts';

interface ProjectParts {
  readonly name: string;
  readonly units: ReadonlySet<string>;
  readonly hasRoutes: boolean;
}

/** Whether a problem counts against a project, in `status PROJECT` and in the web UI. */
export function concernsProject(
  { code, project, units = [] }: Pick<ProblemFinding, 'project' | 'units'> & { code: string },
  of: ProjectParts,
): boolean {
  if (project === of.name || units.some((unit) => of.units.has(unit))) return true;
  // Without etcd, all else that is known about the project may be out of date.
  if (code === 'etcd-silent') return true;
  // The problems of proxies name no units, but affect all projects that have routes.
  return of.hasRoutes && code.startsWith('proxy-');
}
