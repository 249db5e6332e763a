import { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { SystemdTimers } from '@muster/core/interfaces/systemd';
import type { MissedRuns } from '@muster/core/model/timer';
import { recordMissedRuns } from './missed-runs.ts';

const minute = 60_000;
const hour = 60 * minute;
const nothing = (): void => undefined;
const log = { debug: nothing, info: nothing, warn: nothing, error: nothing };

/** Starts an hourly timer that last ran at 1:00. */
async function start(now: number, limitMs: number | undefined, since = 0) {
  const host: { stamp: number; missed?: MissedRuns } = { stamp: hour };
  const timers: SystemdTimers = {
    read: async () => null,
    wasJobRequested: () => false,
    stamp: () => host.stamp,
    raiseStamp: async (_, at) => void (host.stamp = at),
    dueTimes: async (_, after) => [1, 2].map((n) => (Math.floor(after / hour) + n) * hour),
    saveMissed: async (_, missed) => void (host.missed = missed),
  };
  const clock = new VirtualClock({ epoch: now });
  await recordMissedRuns({ systemd: { timers }, clock, log }, 'a.timer', { since, limitMs });
  return host;
}

test('a run that is little late is left to systemd', async () => {
  expect(await start(2 * hour + 14 * minute, 15 * minute)).toEqual({ stamp: hour });
});

test.each([15 * minute, 0])('a run beyond the limit of %i ms is missed', async (limitMs) => {
  const until = 2 * hour + limitMs + 1000;
  const missed = { from: 2 * hour, until, isMadeUp: false };
  expect(await start(until, limitMs)).toEqual({ stamp: until, missed });
});

test.each([15 * minute, undefined])(
  'of several runs only the last is made up for',
  async (limit) => {
    const until = 3 * hour + minute;
    const missed = { from: 2 * hour, until, isMadeUp: true };
    expect(await start(until, limit)).toEqual({ stamp: hour, missed });
  },
);

test('a time before a user started the timer was not missed', async () => {
  expect(await start(2.5 * hour, 15 * minute, 2.4 * hour)).toEqual({ stamp: hour });
});
