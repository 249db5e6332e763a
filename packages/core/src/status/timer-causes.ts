import { failureText } from '../model/exit-status.ts';
import { hasRunFailed } from '../model/timer.ts';
import { groupBy } from '../runtime/group-by.ts';
import { storedFacts } from '../unit-facts/unit-facts.ts';
import { templateOf } from '../unit-file/unit-name.ts';
import { needsAttention } from './explained-failure.ts';
import type { Finder } from './finding.ts';
import { timerHistory } from './timer-history.ts';

/** Finds failed runs of timer jobs that no unit state shows any more, as after a move or reboot. */
export const failedJobs: Finder = ({ snapshot, copies, now }) => {
  if (snapshot.timers.size === 0) return [];
  const shown = new Set(copies.filter(needsAttention).map(({ unit }) => unit));
  const failed = [...snapshot.timers.keys()].sort().flatMap((timer) => {
    const unit = snapshot.units.get(timer);
    const run = timerHistory(snapshot, timer, now)?.run;
    if (unit?.desiredState !== 'launched' || run === undefined || !hasRunFailed(run)) return [];
    const { triggered, isDelay } = storedFacts(snapshot, timer, unit.hash);
    const job = triggered ?? timer;
    // A timer that only delays a start fires again on the next machine, so no run is lost.
    return shown.has(job) || (isDelay && run.result === 'unknown') ? [] : [{ ...run, job }];
  });
  return [...groupBy(failed, ({ job }) => templateOf(job) ?? job)].map(([subject, group]) => {
    const [{ job, result, exit = null, machine, at }] = group;
    const units = [...new Set(group.map((each) => each.job))];
    const what = units.length === 1 ? job : `${units.length} instances of ${subject}`;
    const isUnknown = result === 'unknown';
    return {
      subject,
      title: `The last run of ${what} has ${isUnknown ? 'an unknown result' : 'failed'}`,
      why: isUnknown
        ? `${machine} has not reported its end, and it is not repeated.`
        : `${failureText(job, result, exit)} on ${machine}`,
      remedy: `Wait for the next run, or start one now: musterctl run ${job}`,
      units,
      machines: [...new Set(group.map((each) => each.machine))],
      since: at,
    };
  });
};
