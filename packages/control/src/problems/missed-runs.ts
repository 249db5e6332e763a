import { formatTimeSpan } from '@muster/core/text/time-span';
import { mergeTimerHistory } from '@muster/core/unit-facts/timer-history';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { ProblemFinder } from './finder.ts';

/** Finds timers that have missed their last time, until the job runs or a user changes the timer. */
export const findMissedTimerRuns: ProblemFinder = ({ snapshot, now }) =>
  [...snapshot.units.values()].flatMap(({ name, hash, desiredState, origin }) => {
    if (!name.endsWith('.timer') || desiredState !== 'launched') return [];
    const { missed, run } = mergeTimerHistory(snapshot, name, now) ?? {};
    if (missed === undefined || missed.isMadeUp) return [];
    if (Math.max(run?.at ?? 0, origin.at ?? 0) > missed.until) return [];
    const job = unitFactsIn(snapshot, name, hash).triggered;
    return {
      subject: name,
      title: `${name} has missed a run`,
      why: `It was due while it ran on no machine, and was back ${formatTimeSpan(missed.until - missed.from)} later.`,
      remedy: [
        job === null
          ? 'Wait for the next run.'
          : `Wait for the next run, or start one now: musterctl run ${job}`,
        'To have every late run made up for, set Persistent=yes in [Timer].',
      ].join('\n'),
      units: [name],
      machines: [],
      since: missed.until,
    };
  });
