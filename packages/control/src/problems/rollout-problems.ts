import { isBeingRestored } from '@muster/core/data/backup-groups';
import { currentFactsOf } from '@muster/core/data/directories';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { processActivityOf } from '@muster/core/status/activity';
import type { ProblemFinding } from '@muster/core/status/finding';
import { downClause, downServices, isWantedService } from '@muster/core/status/service-impact';
import { stalledRolloutMs } from '@muster/core/status/stall-times';
import { formatTimeSpan } from '@muster/core/text/time-span';
import { surgeNameOf } from '@muster/core/unit-file/surge-name';
import type { ProblemFinder, RunningRollout } from './finder.ts';

export const findStuckRollouts: ProblemFinder = ({ stuckRollouts, snapshot, silentSince }) =>
  stuckRollouts.map(({ project, number, why, since = null, stuckAt, notUndone }) => ({
    subject: project,
    title: `The rollout of ${project} is stuck at revision ${number}`,
    why: `${why ?? ''}${whyItStays(snapshot, project, notUndone)}`,
    impact: silentSince === null ? projectImpact(snapshot, project) : '',
    remedy: correctionRemedy(snapshot, project),
    project,
    since,
    causedBy: stuckAt?.unit ?? null,
  }));

/** A project's first revision has nothing to go back to, which needs no saying. */
function whyItStays({ projects }: ClusterSnapshot, project: string, notUndone?: string): string {
  const isFirst = projects.get(project)?.done.length === 0;
  return notUndone === undefined || isFirst ? '' : `. It is not rolled back: ${notUndone}`;
}

/** Finds rollouts that wait for something that neither ends nor fails, such as a job that hangs. */
export const findStalledRollouts: ProblemFinder = ({
  runningRollouts = [],
  snapshot,
  now,
  silentSince,
}) =>
  runningRollouts.flatMap((rollout) => {
    const { project, why, units } = rollout;
    // A restore is a problem of its own, and the rollout goes on after it.
    if (units.some(({ unit }) => isBeingRestored(snapshot, unit))) return [];
    const since = lastProgressOf(snapshot, rollout);
    const awaited = units.find(({ state }) => state === 'changing');
    // While no unit changes, the wait for `CanarySec=` and `MinReadySec=` is intended.
    const intendedMs = (awaited === undefined ? units : []).reduce(
      (ms, { unit }) =>
        Math.max(ms, currentFactsOf(snapshot, unit).requirements.replacement.canaryMs),
      0,
    );
    if (snapshot.leader === null || silentSince !== null) return [];
    if (now - since < stalledRolloutMs + intendedMs) return [];
    return {
      subject: project,
      title: `The rollout of ${project} has made no progress for more than ${formatTimeSpan(stalledRolloutMs)}`,
      why: `It is waiting: ${why}`,
      impact: projectImpact(snapshot, project),
      remedy: [
        `If a download or a backup is still advancing, wait. See each unit: musterctl rollout ${project}`,
        correctionRemedy(snapshot, project),
      ].join('\n'),
      ...(awaited && awaitedUnitDetails(snapshot, awaited)),
      project,
      since,
      causedBy: awaited?.unit ?? null,
    };
  });

/** Returns when the rollout began, or one of its units was last assigned or changed its state. */
function lastProgressOf(snapshot: ClusterSnapshot, { since, units }: RunningRollout): number {
  let last = since;
  for (const { unit, to } of units) {
    for (const name of [unit, surgeNameOf(unit)]) {
      for (const { at = 0 } of snapshot.assignments.get(name)?.values() ?? [])
        last = Math.max(last, at);
      // The runs of a timer's job are no progress.
      if (to === 'loaded') continue;
      for (const state of snapshot.states.get(name)?.values() ?? [])
        last = Math.max(last, state.since);
    }
  }
  return last;
}

function awaitedUnitDetails(
  snapshot: ClusterSnapshot,
  { unit, machines }: RunningRollout['units'][number],
): Partial<ProblemFinding> {
  const state = snapshot.states.get(unit)?.get(machines[0] ?? '');
  if (state === undefined) return { units: [unit], machines };
  const { machine, since } = state;
  const details = { units: [unit], machines, example: { unit, machine, since } };
  const activity = processActivityOf(state);
  const isUnderWay = activity === 'starting' || activity === 'restarting';
  if (!isUnderWay || !currentFactsOf(snapshot, unit).isOneshot) return details;
  return {
    ...details,
    why: `It waits for the job ${unit}, which is still running on ${machine}.`,
    remedy: [
      'If the job is still working, wait. muster does not stop it.',
      `If it hangs, interrupting it may leave its work half done. To run it again: musterctl restart ${unit}`,
      `To interrupt it at the same risk, and apply a correction afterwards: musterctl stop ${unit}`,
    ].join('\n'),
  };
}

/** Says whether a project's services are up while its rollout does not go on. */
function projectImpact(snapshot: ClusterSnapshot, project: string): string {
  const services = [...snapshot.units.values()].flatMap(({ name, project: owner }) =>
    owner?.name === project && isWantedService(snapshot, name) ? name : [],
  );
  if (services.length === 0 || snapshot.projects.get(project)?.done.length === 0) return '';
  const down = downServices(snapshot, services);
  return down.length === 0 ? `All services of ${project} are still up.` : `${downClause(down)}.`;
}

function correctionRemedy({ projects }: ClusterSnapshot, project: string): string {
  return projects.get(project)?.done.length === 0
    ? 'Apply a correction.'
    : `Apply a correction, or go back: musterctl rollout undo ${project}`;
}
