import type { Leader } from '@muster/core/model/cluster';
import type { ClockSkew } from '@muster/core/model/machine';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { toleranceMs } from './clock-trust.ts';

interface ClockWatchOptions extends ClockAndLog {
  /** The id of this machine. */
  readonly machine: string;
  /** Reads the leader's record. Null if there is no leader. */
  readonly leader: () => Promise<Pick<Leader, 'machine' | 'apiUrl'> | null>;
  /** Asks an API for its time, in ms since the epoch. Null if it does not respond. */
  readonly fetchServerTime: (url: string) => Promise<number | null>;
  /** Called when the wall clock of this machine was set. */
  readonly onStep: () => void;
  /** Called when `Machine.clockSkew` changes. */
  readonly onSkew: (skew: ClockSkew | undefined) => void;
  /** Called after each look at the clock. It must not reject. */
  readonly onChecked?: () => Promise<void>;
}

const stepsEveryMs = 10_000;
/** The leader's clock is polled, because this machine is not told when that clock is set. */
const compareEveryMs = 60_000;

/**
 * Compares the wall clock with the leader's, and notices when it is set. It asks the leader's API,
 * because a timestamp in etcd would need constant writes. Ends with the signal and never rejects.
 */
export async function watchClockSkew(
  options: ClockWatchOptions,
  signal: AbortSignal,
): Promise<void> {
  const { clock, log, onStep, onSkew } = options;
  let bootTime = clock.now() - clock.monotonic();
  let compareAt = -Infinity;
  let reported: ClockSkew | undefined;
  await runPeriodically({ clock, everyMs: stepsEveryMs, signal }, async () => {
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
      // Without a response, keep the last result, unless the local clock has just been set.
      const kept = isSet ? undefined : reported;
      const skew = measured === null ? kept : skewToReport(measured, reported);
      if (skew !== reported && !signal.aborted) {
        if (skew !== undefined) log.warn({ ...skew }, "the clock differs from the leader's");
        onSkew(skew);
        reported = skew;
      }
    }
    await options.onChecked?.();
  });
}

interface Measured {
  readonly leader: string;
  readonly aheadMs: number;
}

/** Measures how far this clock is ahead of the leader's. Null if no leader can be asked. */
async function measure(options: ClockWatchOptions): Promise<Measured | null> {
  const { machine, clock } = options;
  const leader = await options.leader();
  if (leader?.machine === machine) return { leader: machine, aheadMs: 0 };
  if (leader === null || leader.apiUrl === null) return null;
  const began = clock.monotonic();
  const time = await options.fetchServerTime(leader.apiUrl);
  // A slow response, as after a pause of this process, is too stale to compare.
  if (time === null || clock.monotonic() - began > toleranceMs / 2) return null;
  return { leader: leader.machine, aheadMs: clock.now() - time };
}

/**
 * Returns `reported` itself while it is within the tolerance, which avoids a write to etcd. A skew is
 * reported above twice the tolerance, and cleared below it. The gap prevents flapping.
 */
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
