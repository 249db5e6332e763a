import { currentFactsOf, currentFileOf } from '@muster/core/data/directories';
import { timerIntervalMs } from '@muster/core/options/timer-interval';
import { groupBy } from '@muster/core/runtime/group-by';
import { processActivityOf } from '@muster/core/status/activity';
import { shortList } from '@muster/core/text/first-few';
import { formatTimeSpan, parseTimeSpan } from '@muster/core/text/time-span';
import { longestRunOf, mergeTimerHistory } from '@muster/core/unit-facts/timer-history';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { ProblemEvidence, ProblemFinder } from './finder.ts';

/** A run hangs when it has lasted this many intervals, and this many times its longest success. */
const missedTimes = 3;
const slowdown = 5;

/** No run is reported sooner. A sync usually has nothing to do, but at times it builds. */
const leastMs = { job: 2 * 60_000, sync: 2 * 3_600_000, withoutSuccess: 24 * 3_600_000 };

/** Finds runs that keep their timers from starting the next one. They are only reported. */
export const findHangingTimerJobs: ProblemFinder = (evidence) => {
  const timers = [...evidence.snapshot.units.values()].filter(
    ({ name, desiredState }) => name.endsWith('.timer') && desiredState === 'launched',
  );
  const hanging = timers.flatMap(({ name }) => hangingRunsOf(evidence, name));
  return [...groupBy(hanging, ({ job }) => templateOrName(job))].map(([subject, group]) => {
    const [{ job, timer, machine, at, longestMs }] = group;
    const units = [...new Set(group.map((each) => each.job))];
    const machines = [...new Set(group.map((each) => each.machine))];
    const what =
      units.length === 1 ? `${job} seems` : `${units.length} instances of ${subject} seem`;
    const before =
      longestMs === undefined
        ? 'no successful run is known'
        : `earlier runs took at most ${formatTimeSpan(longestMs)}`;
    return {
      subject,
      title: `${what} to hang on ${shortList(machines, 2)}`,
      why: `It has run for ${formatTimeSpan(evidence.now - at)}, and ${before}. ${timer} starts no other run until this one ends.`,
      remedy: [
        `To end this run: musterctl stop ${job}`,
        'To have systemd end such runs, or to allow them this long, set TimeoutStartSec= in [Service].',
      ].join('\n'),
      units,
      machines,
      since: at,
      example: { unit: job, machine, since: at },
    };
  });
};

function hangingRunsOf({ snapshot, now, followed = [] }: ProblemEvidence, timer: string) {
  return [...(snapshot.states.get(timer)?.values() ?? [])].flatMap((state) => {
    const { run, previous } = state.timer ?? {};
    if (run?.result !== 'running' || now - run.at < leastMs.job) return [];
    const { machine } = state;
    const job = currentFactsOf(snapshot, timer).triggered;
    // Any other type of service may be meant to stay up.
    if (job === null || !currentFactsOf(snapshot, job).isOneshot) return [];
    const jobState = snapshot.states.get(job)?.get(machine);
    const isAtWork = jobState !== undefined && processActivityOf(jobState) === 'starting';
    if (!isAtWork || hasStartTimeout(currentFileOf(snapshot, job))) return [];
    // A global timer has no history.
    const longest = mergeTimerHistory(snapshot, timer, now)?.longestRun;
    const longestMs = longestRunOf(longest, [previous])?.tookMs;
    const limitMs = Math.max(
      missedTimes * timerIntervalMs(currentFileOf(snapshot, timer)),
      longestMs === undefined ? leastMs.withoutSuccess : slowdown * longestMs,
      followed.some(({ unit }) => unit === job) ? leastMs.sync : 0,
    );
    return now - run.at > limitMs ? { job, timer, machine, at: run.at, longestMs } : [];
  });
}

/** Such a job says how long it may take, and then fails. muster's backups and syncs have a limit. */
function hasStartTimeout({ options }: UnitFile): boolean {
  const option = options.findLast(
    ({ section, name }) => section === 'Service' && /^Timeout(?:Start)?Sec$/.test(name),
  );
  const ms = parseTimeSpan(option?.value ?? '') ?? 0;
  return ms > 0 && ms < Infinity;
}
