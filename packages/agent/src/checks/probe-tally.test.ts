import type { HealthCheck } from '@muster/core/options/health-check';
import * as fc from 'fast-check';
import {
  newPassingTally,
  newPendingTally,
  nextProbeAt,
  probeTimeoutMs,
  tallyAfterFailedProbe,
  tallyAfterPassedProbe,
} from './probe-tally.ts';
import type { ProbeTally } from './probe-tally.ts';

const check: HealthCheck = {
  probe: { type: 'tcp', port: 80, address: null },
  intervalMs: 2_000,
  timeoutMs: 2_000,
  startMs: 30_000,
  restartMs: null,
};
const fault = { code: 'refused', question: 'connect', answer: 'refused' };

/** Counts one probe each second: `+` passes, and `-` fails. */
function after(results: string, first = newPassingTally(0)): ProbeTally {
  return results
    .split('')
    .reduce(
      (count, result, i) =>
        result === '+'
          ? tallyAfterPassedProbe(count, i * 1_000)
          : tallyAfterFailedProbe(count, check, fault, i * 1_000),
      first,
    );
}

const passes = (count: number): string => '+'.repeat(count);

test.each([
  ['--+--', 'passing'],
  ['---', 'failing'],
  ['---+-+', 'failing'],
  ['---++', 'passing'],
  [`---++---${passes(10)}`, 'failing'],
  [`---++---${passes(11)}`, 'passing'],
  [`---++---${passes(11)}---${passes(20)}`, 'failing'],
  [`---++---${passes(11)}---${passes(21)}`, 'passing'],
])('after %s a copy is %s', (results, status) => {
  expect(after(results).state.status).toBe(status);
});

test('the wait of a copy that relapses ends at 5 minutes, and halves with each 10 good ones', () => {
  const relapses = `---${passes(302)}`.repeat(9);
  expect(after(`${relapses}---`).holdMs).toBe(300_000);
  expect(after(`${relapses}${passes(600)}---`).holdMs).toBe(150_000);
  expect(after(`${relapses}${passes(3_000)}---++`).state.status).toBe('passing');
  expect(after(`---++${passes(600)}---++`).state.status).toBe('passing');
});

/** The copy fails `times` as soon as it is up again, and then passes for `calmMs`. */
type Burst = readonly [times: number, calmMs: number];

/** Returns the times at which the state of a run changes in two hours, with the fastest probes. */
function changes(codesOfStart: readonly string[], bursts: readonly Burst[]): number[] {
  let count = newPendingTally(0);
  let now = 0;
  const times = [now];
  const note = (next: ProbeTally): void => {
    if (next.state !== count.state) times.push(now);
    count = next;
    now += 500;
  };
  const fail = (code: string): void =>
    note(tallyAfterFailedProbe(count, check, { ...fault, code }, now));
  codesOfStart.forEach(fail);
  while (now < 7_200_000) {
    for (const [failures, calmMs] of bursts) {
      for (let i = 0; i < failures; i++) {
        while (count.state.status !== 'passing') note(tallyAfterPassedProbe(count, now));
        for (let probe = 0; probe < 3; probe++) fail('status');
        expect(count.state.status).toBe('failing');
      }
      while (count.state.status !== 'passing') note(tallyAfterPassedProbe(count, now));
      now += calmMs;
    }
  }
  return times;
}

test('no pattern of results changes the state more than 40 times in an hour', async () => {
  const codes = fc.array(fc.constantFrom('refused', 'status'), { maxLength: 70, size: 'max' });
  const calm = fc.oneof(fc.nat(3_600_000), fc.constantFrom(0, 600_000, 1_200_000));
  const burst = fc.tuple(fc.integer({ min: 1, max: 20 }), calm);
  const changing = Array.from({ length: 70 }, (_, i) => (i % 2 === 0 ? 'refused' : 'status'));
  await fc.assert(
    fc.property(codes, fc.array(burst, { minLength: 1, maxLength: 6 }), (start, bursts) => {
      const times = changes(start, bursts);
      const inHour = (from: number) => times.filter((at) => at >= from && at <= from + 3_600_000);
      expect(Math.max(...times.map((from) => inHour(from).length))).toBeLessThanOrEqual(40);
    }),
    {
      seed: 1,
      examples: [
        [[], [[6, 600_000]]],
        [changing, [[20, 0]]],
      ],
    },
  );
});

test('a start fails only with a probe after CheckStartSec=, and may still succeed', () => {
  expect(after('-'.repeat(30), newPendingTally(0)).state).toEqual({
    status: 'pending',
    hasPassed: false,
    fault,
  });
  expect(after('-'.repeat(31), newPendingTally(0)).state.status).toBe('failing');
  expect(after(`${'-'.repeat(31)}++---++`, newPendingTally(0)).state.status).toBe('passing');
});

test('one verdict of podman is enough', () => {
  const count = tallyAfterFailedProbe(
    newPassingTally(0),
    check,
    { ...fault, code: 'container' },
    0,
  );
  expect(count.state.status).toBe('failing');
});

test('a long CheckTimeoutSec= does not outlast CheckStartSec=', () => {
  const slow = { ...check, timeoutMs: 60_000 };
  expect(probeTimeoutMs(newPendingTally(0), slow, 10_000)).toBe(20_000);
  expect(probeTimeoutMs(newPassingTally(0), slow, 10_000)).toBe(60_000);
});

test('containers are asked at the same moments', () => {
  const container: HealthCheck = { ...check, probe: { type: 'container' } };
  const next = (count: ProbeTally, ended: number): number =>
    nextProbeAt(count, container, { began: 0, ended });
  expect([
    next(newPassingTally(0), 100),
    next(newPassingTally(0), 4_200),
    next(newPendingTally(0), 4_200),
  ]).toEqual([5_000, 5_000, 5_000]);
});

test('a failed probe is repeated early, unless the file names the interval', () => {
  const span = { began: 0, ended: 10 };
  expect(nextProbeAt(after('-'), check, span)).toBe(500);
  expect(nextProbeAt(after('-'), { ...check, isIntervalGiven: true }, span)).toBe(2_010);
});
