import type { JobEnd, LoadedUnit } from '@muster/core/interfaces/systemd';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { memoryLog } from '../testing/fixture.ts';
import { ServiceExecWaiter } from './exec-waits.ts';
import type { ExecWaiterOptions } from './exec-waits.ts';

const started: JobEnd = { unit: 'a.service', type: 'start', result: 'done' };

/** @param execAtMs - when each service's program is executed */
function setUp(execAtMs: number, options: Partial<ExecWaiterOptions> = {}) {
  const clock = new VirtualClock();
  const reports: string[] = [];
  const waits = new ServiceExecWaiter({
    skips: { holds: () => false, wasSkipped: async () => false, release: () => undefined },
    mainPid: async () => 42,
    isBeforeExec: () => clock.monotonic() < execAtMs,
    report: ({ type, unit }) => reports.push(`${type} ${unit} at ${clock.monotonic()}`),
    clock,
    log: memoryLog(),
    ...options,
  });
  const runJob = (end: JobEnd, batchSize = 1): void => {
    waits.requesting(end.unit, end.type);
    waits.accepted(end.unit, batchSize);
    waits.ended(end);
  };
  return { clock, waits, reports, runJob };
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
  const { clock, runJob, reports } = setUp(7);
  const end = { ...started, ...change };
  runJob(end, batchSize);
  await clock.advance(5_000);
  expect(reports).toEqual([`${end.type} ${end.unit} at ${atMs}`]);
});

test.each<[string, Partial<ExecWaiterOptions>]>([
  ['the service has no process', { mainPid: async () => 0 }],
  ['systemd does not answer', { mainPid: async () => refuse() }],
  ['the process cannot be seen', { isBeforeExec: refuse }],
])('the end is reported at once if %s', async (_, options) => {
  const { clock, runJob, reports } = setUp(Infinity, options);
  runJob(started);
  await clock.advance(5_000);
  expect(reports).toEqual(['start a.service at 0']);
});

test('a wait ends after about 2 s', async () => {
  const { clock, runJob, reports } = setUp(Infinity);
  runJob(started);
  await clock.advance(5_000);
  expect(reports).toEqual([expect.stringMatching(/^start a.service at 2[01]\d\d$/)]);
});

test.each<[JobEnd['type'], string[]]>([
  ['stop', ['start a.service at 2', 'stop a.service at 2']],
  ['restart', ['start a.service at 2', 'restart a.service at 9']],
  ['start', ['start a.service at 9']],
])('a %s during the wait ends it, and no end can be taken for its own', async (type, expected) => {
  const { clock, runJob, reports } = setUp(9);
  runJob(started);
  await clock.advance(2);
  runJob({ ...started, type });
  await clock.advance(5_000);
  expect(reports).toEqual(expected);
});

test('a restart that replaces a start waits, whatever is requested for other units', async () => {
  const { clock, waits, runJob, reports } = setUp(9);
  for (const type of ['start', 'restart'] as const) {
    waits.requesting(started.unit, type);
    waits.accepted(started.unit, 1);
  }
  runJob({ ...started, unit: 'b.service' }, 100);
  waits.ended({ ...started, result: 'canceled' });
  waits.ended({ ...started, type: 'restart' });
  await clock.advance(5_000);
  expect(reports).toEqual([
    'start b.service at 0',
    'start a.service at 0',
    'restart a.service at 9',
  ]);
});

test('the ends of requests that systemd has merged into one job all wait, in order', async () => {
  const { clock, waits, reports } = setUp(9);
  const types = ['start', 'restart'] as const;
  for (const type of types) waits.requesting(started.unit, type);
  for (const type of types) waits.ended({ ...started, type });
  await clock.advance(5_000);
  expect(reports).toEqual(['start a.service at 9', 'restart a.service at 9']);
});

test('a new start drops only the held end of a start', async () => {
  const { clock, waits, runJob, reports } = setUp(9);
  runJob(started);
  waits.ended({ ...started, type: 'restart' });
  await clock.advance(2);
  runJob(started);
  await clock.advance(5_000);
  expect(reports).toEqual(['restart a.service at 2', 'start a.service at 9']);
});

test('no end is expected after a request was refused', () => {
  const { waits } = setUp(9);
  waits.requesting(started.unit, 'start');
  expect(waits.expects(started.unit)).toBe(true);
  waits.forget(started.unit);
  expect(waits.expects(started.unit)).toBe(false);
});

test.each<[string, number, number, string | null]>([
  ['within the wait', 3, 5, 'start'],
  ['from before the wait until after it', 0, 20, 'start'],
  ['from within the wait until after it', 5, 20, 'start'],
  ['after the wait', 10, 20, null],
])('the job in a list that is read %s', async (_, fromMs, toMs, job) => {
  const { clock, waits, runJob } = setUp(9);
  const state = { loadState: 'loaded', activeState: 'active', subState: 'running', job: null };
  const fetch = async (): Promise<LoadedUnit[]> => {
    await clock.sleep(toMs - fromMs, new AbortController().signal);
    return ['a.service', 'b.service'].map((name) => ({ name, ...state }));
  };
  clock.after(1, () => runJob(started));
  await clock.advance(fromMs);
  const listed = waits.list(fetch);
  await clock.advance(5_000);
  expect((await listed).map((unit) => unit.job)).toEqual([job, null]);
});

test('nothing is reported after the close', async () => {
  const { clock, waits, runJob, reports } = setUp(7);
  runJob(started);
  waits.close();
  await clock.advance(5_000);
  expect(reports).toEqual([]);
});
