import { concernsProject } from '@muster/core/status/project-problems';
import type { ProjectsBody } from '@muster/protocol/bodies';
import type { Cluster, Copy } from './cluster.ts';
import { concernsRoute, mainProblems } from './problems.ts';
import type { Problem } from './problems.ts';
import { problemsFirst, worseStatus } from './status.ts';
import type { DisplayStatus, Route } from './status.ts';
import { formatNumber, joinWithDots, naturalOrder } from './text.ts';

export type Project = ProjectsBody['projects'][number];

interface ProjectHealth {
  readonly copies: readonly Copy[];
  readonly problems: readonly Problem[];
  readonly status: DisplayStatus;
  /** The outcome of the current revision, such as `deployed` or `failed`. */
  readonly outcome: string;
  /** A phrase such as `4 of 5 instances up`. Timers, their jobs and stopped units do not count. */
  readonly instances: string;
}

const statusByState = { done: 'idle', rolling: 'changing', stuck: 'failed' } as const;

export function projectHealth(
  { units, answers }: Cluster,
  project: Project,
  routes: readonly Route[],
): ProjectHealth {
  const own = [...units.values()].filter(({ body }) => body.project === project.project);
  const copies = own.flatMap((unit) => unit.copies);
  const wanted = own
    .filter(({ body }) => body.desiredState === 'launched' && !body.name.endsWith('.timer'))
    .flatMap((unit) => unit.copies)
    .filter(({ status }) => status !== 'idle');
  const up = wanted.filter(({ status }) => status === 'up').length;
  const stuck = project.stuckAt?.code === 'failed' ? 'failed' : 'stuck';
  const ownRoutes = routes.filter((route) => route.project === project.project);
  const parts = {
    name: project.project,
    units: new Set(own.map(({ body }) => body.name)),
    hasRoutes: ownRoutes.length > 0,
  };
  const problems = mainProblems(
    answers.problems,
    (each) => concernsProject(each, parts) || ownRoutes.some((route) => concernsRoute(each, route)),
  );
  const worst = copies
    .map(({ status }) => status)
    .reduce(worseStatus, statusByState[project.state]);
  return {
    copies,
    problems,
    status: problems.length > 0 ? worseStatus(worst, 'unhealthy') : worst,
    outcome: { done: 'deployed', rolling: 'deploying', stuck }[project.state],
    instances: `${formatNumber(up)} of ${formatNumber(wanted.length)} instances up`,
  };
}

/** Sorts problems first, and a service before the units that are named after it, as its backup is. */
export function instanceOrder(a: Copy, b: Copy): number {
  const stem = ({ unit }: Copy): string => unit.slice(0, unit.lastIndexOf('.'));
  return problemsFirst(a, b) || naturalOrder(stem(a), stem(b)) || naturalOrder(a.unit, b.unit);
}

/** Says where a revision comes from. The text is empty if it was not applied from git. */
export function revisionSource(revision: Pick<Project, 'origin' | 'subject' | 'restores'>): string {
  const { origin, subject, restores } = revision;
  return joinWithDots(
    restores !== null && `back to revision ${restores}`,
    origin.commit?.replace(/^([0-9a-f]{7})[0-9a-f]*/, '$1'),
    subject,
  );
}
