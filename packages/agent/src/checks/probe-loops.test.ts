import type { ProbeResult } from '@muster/core/interfaces/prober';
import type { Probe } from '@muster/core/model/check-state';
import type { HealthCheck } from '@muster/core/options/health-check';
import type { Clock } from '@muster/core/runtime/clock';
import { ProbeLoops } from './probe-loops.ts';
import type { ProbedServiceRun } from './probe-loops.ts';
import { newPassingTally } from './probe-tally.ts';

const nothing = (): void => undefined;
const log = { debug: nothing, info: nothing, warn: nothing, error: nothing };
const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const tcp: Probe = { type: 'tcp', port: 80, address: null };

/** Returns loops whose timers never fire, and whose probes the test ends. */
function setUp() {
  const time = { now: 0 };
  const clock: Clock = {
    now: () => time.now,
    monotonic: () => time.now,
    sleep: (_, signal) =>
      new Promise((resolve) => signal.addEventListener('abort', () => resolve())),
  };
  const open: ((result: ProbeResult) => void)[] = [];
  const prober = { probe: () => new Promise<ProbeResult>((resolve) => open.push(resolve)) };
  const onChange = jest.fn();
  return { time, open, onChange, loops: new ProbeLoops({ prober, clock, log }, onChange) };
}

function runOf(unit: string, probe: Probe): ProbedServiceRun {
  const check: HealthCheck = {
    probe,
    intervalMs: 2_000,
    timeoutMs: 500,
    startMs: 0,
    restartMs: null,
  };
  return { unit, checked: { check, text: '', key: '' }, count: newPassingTally(0) };
}

test.each([
  [500, 1],
  [5_000, 0],
])('a timeout after %d ms without a turn of the event loop counts %d times', async (ms, streak) => {
  const { time, open, loops } = setUp();
  const run = runOf('a.service', tcp);
  loops.start(run);
  await settle();
  time.now = ms;
  open[0]?.({ type: 'failed', fault: { code: 'timeout', question: '', answer: '' } });
  await settle();
  loops.close();
  expect(run.count.streak).toBe(streak);
});

test('the command of a stopped loop counts as running until it ends, which is reported', async () => {
  const { open, onChange, loops } = setUp();
  const units = ['a.service', 'b.service'];
  loops.start(runOf('a.service', { type: 'exec', command: 'true' }));
  loops.start(runOf('b.service', tcp));
  await settle();
  for (const unit of units) loops.stop(unit);
  await settle();
  expect(units.filter((unit) => loops.hasRunningCommand(unit))).toEqual(['a.service']);
  for (const end of open) end({ type: 'passed' });
  await settle();
  expect(units.filter((unit) => loops.hasRunningCommand(unit))).toEqual([]);
  expect(onChange).toHaveBeenCalledTimes(1);
});

test.each<[number, Probe]>([
  [64, tcp],
  [4, { type: 'exec', command: 'true' }],
])('at most %d probes like %j run at once', async (most, probe) => {
  const { open, loops } = setUp();
  for (let i = 0; i < 100; i++) loops.start(runOf(`a@${i}.service`, probe));
  await settle();
  expect(open).toHaveLength(most);
  open[0]?.({ type: 'passed' });
  await settle();
  expect(open).toHaveLength(most + 1);
  loops.close();
});
