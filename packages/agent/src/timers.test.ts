import type { SystemdTimers } from '@muster/core/interfaces/systemd';
import type { TimerState } from '@muster/core/model/timer';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { noOpTask } from './decide/unit-task.ts';
import type { UnitInput } from './decide/unit-task.ts';
import { timerStampProvider } from './prepare/stamps.ts';
import { TimerTriggerTracker } from './report/timer-states.ts';

const unit = 'job.timer';

function scene() {
  const clock = new VirtualClock();
  const host: { timer: TimerState; reads: number } = { timer: {}, reads: 0 };
  const timers: SystemdTimers = {
    read: async () => {
      host.reads += 1;
      return { job: 'job.service', ...host.timer };
    },
    wasJobRequested: () => false,
    stamp: () => host.timer.stamp,
    raiseStamp: async (_, stamp) => void (host.timer = { stamp }),
    dueTimes: async () => [],
    saveMissed: async () => undefined,
  };
  const pastRun = async () => ({ invocationId: 'i', result: 'timeout', exit: null });
  const options = { clock, systemd: { timers, pastRun } };
  const states = new TimerTriggerTracker(options);
  const look = async (input: UnitInput) => {
    await states.update([input], new Set());
    return states.of(unit);
  };
  const provide = (stamp: number) =>
    timerStampProvider(options).needForWritten?.({
      ...noOpTask(unit, { modRevision: 1 }, ''),
      stamp,
    })?.({
      hash: '',
      text: '',
      signal: new AbortController().signal,
      progress: () => undefined,
      storedImage: null,
      generated: null,
      providedRevision: 0,
    });
  return { clock, host, look, provide };
}

const waiting: UnitInput = {
  unit,
  assignment: null,
  fileHash: 'a',
  loaded: {
    name: unit,
    loadState: 'loaded',
    activeState: 'active',
    subState: 'waiting',
    job: null,
  },
  checkpoint: {
    unit,
    bootId: 'b',
    answers: 1,
    incarnation: 1,
    hash: 'a',
    desiredState: 'launched',
    restarts: 0,
    pending: null,
    wasStarted: true,
    jobResult: 'done',
  },
};

test('systemd is not asked again until the timer is due', async () => {
  const { clock, host, look } = scene();
  host.timer = { next: clock.now() + 1000 };
  await look(waiting);
  await look(waiting);
  expect(host.reads).toBe(1);
  await clock.advance(1000);
  host.timer = { last: clock.now() };
  expect((await look(waiting))?.last).toBe(clock.now());
});

test('the first stamp is no trigger, but one that changes just before the stop is', async () => {
  const { host, look } = scene();
  host.timer = { stamp: 5 };
  expect(await look(waiting)).toEqual({ stamp: 5 });
  host.timer = { stamp: 9 };
  expect(await look({ ...waiting, loaded: null })).toMatchObject({ stamp: 9, last: 9 });
});

test('a start waits for a clock that is behind, and names one that is far behind', async () => {
  const { clock, host, provide } = scene();
  const stamp = clock.now() + 3000;
  const provided = provide(stamp);
  await clock.advance(3000);
  expect(host.timer).toEqual({});
  await clock.advance(1);
  await provided;
  expect(host.timer).toEqual({ stamp });
  await expect(provide(stamp + 3_600_000)).rejects.toThrow("set the machine's clock");
});

test('a run is reported with the result before it, also if it follows at once', async () => {
  const { host, look } = scene();
  const previousAt = async (at: number, result: string) => {
    host.timer = { last: at, run: { at, result } };
    return (await look(waiting))?.previous;
  };
  await previousAt(1, 'exit-code');
  expect(await previousAt(2, 'running')).toEqual({ at: 1, result: 'exit-code' });
  expect(await previousAt(2, 'running')).toEqual({ at: 1, result: 'exit-code' });
  expect(await previousAt(3, 'running')).toEqual({ at: 2, result: 'timeout', tookMs: 1 });
  expect(await previousAt(3, 'success')).toBeUndefined();
});
