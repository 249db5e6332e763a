import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import { builderProjectOf } from '@muster/core/projects/builder-unit';
import { conditionOf } from '@muster/core/status/condition';
import type { ClusterProblem } from '@muster/core/status/finding';
import { stalledRolloutMs } from '@muster/core/status/stall-times';
import { renderProjects, renderRollout, stuckRollingUpdates } from '../projects/render-projects.ts';
import { renderAbsentMachines } from '../render/absent-machines.ts';
import { renderStates } from '../render/render.ts';
import type { ProblemEvidence } from './finder.ts';
import { clusterProblemsOf } from './problems.ts';

export type ProblemSources = Pick<
  ProblemEvidence,
  'snapshot' | 'now' | 'silentSince' | 'survey' | 'identities'
>;

/** Returns all problems of the cluster. It is expensive, because it reads every unit. */
export function findClusterProblems(
  known: ProblemSources,
  explainer: PlacementExplainer,
  stuck = stuckRollingUpdates(known.snapshot, explainer),
): ClusterProblem[] {
  const { snapshot, now } = known;
  const { projects } = renderProjects(snapshot, explainer);
  return clusterProblemsOf({
    ...known,
    copies: renderStates(snapshot, (state) => conditionOf(state, null) !== 'up').filter(
      isNoBuilder,
    ),
    pending: explainer.pending(snapshot).filter(isNoBuilder),
    absent: renderAbsentMachines(snapshot),
    stuckRollouts: projects.filter(({ state }) => state === 'stuck'),
    runningRollouts: projects.flatMap(({ project, state, why, since }) =>
      state === 'rolling' && since !== null && now - since >= stalledRolloutMs
        ? { project, why, since, units: renderRollout(snapshot, explainer, project).units }
        : [],
    ),
    stuckRollingUpdates: stuck,
    followed: projects.flatMap(({ project, follows }) => (follows ? { project, ...follows } : [])),
  });
}

/** The command that builds reports what is wrong with its builder, and the leader removes one that is left. */
function isNoBuilder({ unit }: { readonly unit: string }): boolean {
  return builderProjectOf(unit) === null;
}
