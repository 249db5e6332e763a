import type { Clock, ClockSkew, Leader, Log } from '@muster/core';

export interface ClockWatchOptions {
  /** The id of this machine. */
  readonly machine: string;
  readonly clock: Clock;
  readonly log: Log;
  /** Reads the leader's record. null: there is no leader. */
  readonly leader: () => Promise<Pick<Leader, 'machine' | 'apiUrl'> | null>;
  /** Asks an API for its time, in ms since the epoch. null: it does not answer. */
  readonly timeAt: (url: string) => Promise<number | null>;
  /** Called when the wall clock of this machine was set. */
  readonly onStep: () => void;
  /** Called when `Machine.clockSkew` changes. */
  readonly onSkew: (skew: ClockSkew | undefined) => void;
}

const stepsEveryMs = 10_000;
/** Nothing tells this machine when the leader's clock is set, so it has to ask again. */
const compareEveryMs = 60_000;
/** A skew begins above twice this difference and ends below it, so that it does not come and go. */
const toleranceMs = 30_000;

/**
 * Compares the wall clock with the leader's, and notices when it is set. It asks the leader's API,
 * because a time in etcd would have to be written again and again. Ends with the signal and never
 * rejects.
 */
export async function watchClock(options: ClockWatchOptions, signal: AbortSignal): Promise<void> {
  const { clock, log, onStep, onSkew } = options;
  let bootTime = clock.now() - clock.monotonic();
  let compareAt = -Infinity;
  let reported: ClockSkew | undefined;
  while (!signal.aborted) {
    const stepMs = clock.now() - clock.monotonic() - bootTime;
    bootTime += stepMs;
    const isSet = Math.abs(stepMs) > toleranceMs;
    if (isSet) {
      log.info({ stepMs: Math.round(stepMs) }, 'the clock of this machine was set');
      compareAt = -Infinity;
      onStep();
    }
    if (clock.monotonic() >= compareAt) {
      compareAt = clock.monotonic() + compareEveryMs;
      const measured = await measure(options).catch((err: unknown) => {
        log.debug({ err }, 'cannot compare the clock with that of the leader');
        return null;
      });
      // Without an answer the last result stands, unless the clock was set since.
      const kept = isSet ? undefined : reported;
      const skew = measured === null ? kept : skewToReport(measured, reported);
      if (skew !== reported && !signal.aborted) {
        if (skew !== undefined) log.warn({ ...skew }, "the clock differs from the leader's");
        onSkew(skew);
        reported = skew;
      }
    }
    await clock.sleep(stepsEveryMs, signal);
  }
}

interface Measured {
  readonly leader: string;
  readonly aheadMs: number;
}

/** null: there is no leader, or its API cannot be asked. */
async function measure(options: ClockWatchOptions): Promise<Measured | null> {
  const { machine, clock } = options;
  const leader = await options.leader();
  if (leader?.machine === machine) return { leader: machine, aheadMs: 0 };
  if (leader === null || leader.apiUrl === null) return null;
  const began = clock.monotonic();
  const time = await options.timeAt(leader.apiUrl);
  // After a pause of this process, the answer is too old to compare.
  if (time === null || clock.monotonic() - began > toleranceMs / 2) return null;
  return { leader: leader.machine, aheadMs: clock.now() - time };
}

/** Returns `reported` itself while it is about right, so that nothing is written. */
function skewToReport(
  { leader, aheadMs }: Measured,
  reported: ClockSkew | undefined,
): ClockSkew | undefined {
  if (Math.abs(aheadMs) <= (reported === undefined ? 2 : 1) * toleranceMs) return undefined;
  if (reported?.leader === leader) {
    const reportedMs = reported.isBehind === true ? -reported.ms : reported.ms;
    if (Math.abs(aheadMs - reportedMs) <= toleranceMs) return reported;
  }
  return { leader, ms: Math.round(Math.abs(aheadMs)), ...(aheadMs < 0 && { isBehind: true }) };
}
