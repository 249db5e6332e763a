/*
 * systemd counts `OnActiveSec=` anew at each reload, as long as the timer waits for any other time
 * (https://github.com/systemd/systemd/issues/31914). Each deploy of any unit on the machine would so
 * run a nightly job again. Once the delay has elapsed, the timer therefore gets a drop-in with all its
 * other times. It loses that when it stops or starts again. Nothing is stored: each pass of the agent
 * derives the drop-in from the timer's own time stamps.
 */

import { oneShotTimerOptions, repeatingTimerOptions } from '@muster/core/options/service-type';
import { timerIntervalMs } from '@muster/core/options/timer-interval';
import { parseTimeSpan } from '@muster/core/text/time-span';
import { optionValues, tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { ManagerCalls } from '../dbus/manager-calls.ts';
import { unitInterface } from '../dbus/unit-run.ts';
import { timerInterface } from './local-timers.ts';

/** The `OnActiveSec=` of a timer that also repeats. */
export interface FirstDelay {
  readonly delayMs: number;
  /** The lines for `[Timer]` that replace its times once the delay has elapsed. */
  readonly laterTimes: string;
}

/** One more run does no harm to a job that runs this often anyway, and is not worth a reload. */
const frequentMs = 5 * 60_000;

const timeOptions = [...oneShotTimerOptions, ...repeatingTimerOptions];

/** Returns null for a timer whose job a reload does not repeat. */
export function readFirstDelay(text: string | null): FirstDelay | null {
  const file = tryParseUnitFile(text) ?? { options: [] };
  const delays = optionValues(file, 'Timer', 'OnActiveSec').filter((span) => span !== '');
  const repeats = repeatingTimerOptions.some((name) => optionValues(file, 'Timer', name).length);
  if (delays.length === 0 || !repeats || timerIntervalMs(file) <= frequentMs) return null;
  // An empty value resets all times, whichever option it has.
  const kept = file.options
    .filter(({ section, name }) => section === 'Timer' && timeOptions.includes(name))
    .filter(({ name, value }) => name !== 'OnActiveSec' || value === '')
    .map(({ name, value }) => `${name}=${value}\n`);
  const delayMs = Math.max(...delays.map((span) => parseTimeSpan(span) ?? 0));
  return { delayMs, laterTimes: `OnActiveSec=\n${kept.join('')}` };
}

/** Returns whether an active timer has fired since its delay has elapsed. */
export async function hasElapsed(
  calls: ManagerCalls,
  timer: string,
  { delayMs }: FirstDelay,
): Promise<boolean> {
  const [startedAt, firedAt] = await Promise.all([
    calls.property(timer, unitInterface, 'InactiveExitTimestampMonotonic'),
    calls.property(timer, timerInterface, 'LastTriggerUSecMonotonic'),
  ]);
  return Number(firedAt) - Number(startedAt) >= delayMs * 1000;
}
