import { needsAttention } from '@muster/core/status/failure-phrases';
import type { FollowedProject } from '@muster/core/status/follow-phrase';
import type { ProblemFinder } from './finder.ts';
import { findFailedTimerJobs } from './unit-problems.ts';

export const findStoppedSyncs: ProblemFinder = ({ followed = [] }) =>
  followed.flatMap(({ project, ref, stopped }) => {
    if (stopped === undefined) return [];
    const resume =
      stopped.code === 'stopped'
        ? `To follow again: musterctl start ${stopped.unit}`
        : 'To follow again, apply its sync units.';
    return {
      subject: project,
      title: `The project ${project} no longer follows ${ref}`,
      why: `${stopped.why}, so a push deploys nothing.`,
      remedy: `${resume}\nIf this is intended: musterctl unfollow ${project}`,
      project,
      causedBy: stopped.unit,
    };
  });

/** These findings are merged into the problem of the job or timer, so that there is one alert. */
export const findFailingSyncs: ProblemFinder = (evidence) => {
  const { followed = [], copies } = evidence;
  if (followed.length === 0) return [];
  const failing = new Set([
    ...copies.filter(needsAttention).map(({ unit }) => unit),
    ...[findFailedTimerJobs(evidence)].flat().flatMap(({ units = [] }) => units),
  ]);
  return followed.flatMap(({ project, ref, unit, timers, stopped }) => {
    const cause = [unit, ...timers].find((name) => failing.has(name));
    if (cause === undefined || stopped !== undefined) return [];
    return {
      subject: project,
      title: `The project ${project} gets no commits from ${ref} until a sync succeeds`,
      why: `${cause} has failed.`,
      remedy: 'Once the cause is corrected, the next sync catches up.',
      project,
      causedBy: cause,
    };
  });
};

export const findUndoneCommits: ProblemFinder = ({ followed = [], stuckRollouts }) =>
  followed.flatMap(({ project, commit, failure }) => {
    // An undo that is stuck is reported as such.
    if (failure === undefined || stuckRollouts.some((each) => each.project === project)) return [];
    return {
      subject: project,
      title: `Commit ${commit.slice(0, 7)} of ${project} has failed, and was rolled back`,
      why: failure.why,
      remedy: 'Push a correction, or revert the commit.',
      project,
      causedBy: failure.unit,
    };
  });

export const findChangesByHand: ProblemFinder = ({ followed = [] }) =>
  followed.flatMap((each) => {
    const { project, ref, byHand, stopped } = each;
    if (byHand === undefined || stopped !== undefined) return [];
    return {
      subject: project,
      title: `The project ${project} was changed by hand, and differs from ${ref}`,
      why: byHand.why,
      remedy: remedyOfChangeByHand(each),
      project,
      causedBy: byHand.unit,
    };
  });

function remedyOfChangeByHand({ resets, hasPrune }: FollowedProject): string {
  return resets
    ? `The next sync reverts the change${hasPrune ? '' : ', except for added units'}.`
    : 'To keep the change, push it.\nTo give it up, and destroy units that were added by hand, run in a clean checkout: musterctl apply --reset --prune DIRECTORY';
}
