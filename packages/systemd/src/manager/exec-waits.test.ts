import type { JobEnd } from '@muster/core';
import { VirtualClock } from '@muster/core/testing';
import { memoryLog } from '../testing/real-clock.ts';
import { ExecWaits } from './exec-waits.ts';
import type { ExecWaitsOptions } from './exec-waits.ts';

const started: JobEnd = { unit: 'a.service', type: 'start', result: 'done' };

/** @param execAtMs - when each service's program is executed */
function setUp(execAtMs: number, options: Partial<ExecWaitsOptions> = {}) {
  const clock = new VirtualClock();
  const reports: string[] = [];
  const waits = new ExecWaits({
    mainPid: async () => 42,
    isBeforeExec: () => clock.monotonic() < execAtMs,
    report: ({ type, unit }) => reports.push(`${type} ${unit} at ${clock.monotonic()}`),
    clock,
    log: memoryLog(),
    ...options,
  });
  return { clock, waits, reports };
}

function refuse(): never {
  throw new Error('refused');
}

test.each<[string, Partial<JobEnd>, number, number]>([
  ['a start waits for the program', {}, 1, 7],
  ['a restart waits too', { type: 'restart' }, 1, 7],
  ['a start among ten waits', {}, 10, 7],
  ['a start among eleven does not', {}, 11, 0],
  ['a stop does not', { type: 'stop' }, 1, 0],
  ['a failed start does not', { result: 'failed' }, 1, 0],
  ['the start of a timer does not', { unit: 'a.timer' }, 1, 0],
])('%s', async (_, change, batchSize, atMs) => {
  const { clock, waits, reports } = setUp(7);
  const end = { ...started, ...change };
  waits.add(end, batchSize);
  await clock.advance(5_000);
  expect(reports).toEqual([`${end.type} ${end.unit} at ${atMs}`]);
});

test.each<[string, Partial<ExecWaitsOptions>]>([
  ['the service has no process', { mainPid: async () => 0 }],
  ['systemd does not answer', { mainPid: async () => refuse() }],
  ['the process cannot be seen', { isBeforeExec: refuse }],
])('the end is reported at once if %s', async (_, options) => {
  const { clock, waits, reports } = setUp(Infinity, options);
  waits.add(started, 1);
  await clock.advance(5_000);
  expect(reports).toEqual(['start a.service at 0']);
});

test('a wait ends after about 2 s', async () => {
  const { clock, waits, reports } = setUp(Infinity);
  waits.add(started, 1);
  await clock.advance(5_000);
  expect(reports).toEqual([expect.stringMatching(/^start a.service at 2[01]\d\d$/)]);
});

test('the ends of one unit keep their order, and each is reported once', async () => {
  const { clock, waits, reports } = setUp(9);
  waits.add(started, 1);
  await clock.advance(2);
  waits.release(started.unit);
  waits.add({ ...started, type: 'restart' }, 1);
  await clock.advance(2);
  waits.add(started, 1);
  await clock.advance(5_000);
  expect(reports).toEqual([
    'start a.service at 2',
    'restart a.service at 4',
    'start a.service at 9',
  ]);
});

test('nothing is reported after the close', async () => {
  const { clock, waits, reports } = setUp(7);
  waits.add(started, 1);
  waits.close();
  await clock.advance(5_000);
  expect(reports).toEqual([]);
});
