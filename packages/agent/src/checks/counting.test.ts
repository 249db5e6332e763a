import type { Check } from '@muster/core';
import { afterFailure, afterPass, begun, nextProbeAt, timeoutOf, trusted } from './counting.ts';
import type { Count } from './counting.ts';

const check: Check = {
  probe: { type: 'tcp', port: 80, address: null },
  intervalMs: 2_000,
  timeoutMs: 2_000,
  startMs: 30_000,
  restartMs: null,
};
const fault = { code: 'refused', question: 'connect', answer: 'refused' };

/** Counts one probe each second: `+` passes, and `-` fails. */
function after(results: string, first = trusted(0)): Count {
  return results
    .split('')
    .reduce(
      (count, result, i) =>
        result === '+' ? afterPass(count, i * 1_000) : afterFailure(count, check, fault, i * 1_000),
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

test('the wait of a copy that relapses ends at 5 minutes, and is forgotten after 10 good ones', () => {
  const relapses = `---${passes(302)}`.repeat(9);
  expect(after(`${relapses}---`).holdMs).toBe(300_000);
  expect(after(`${relapses}${passes(600)}---++`).state.status).toBe('passing');
});

test('a start fails only with a probe after CheckStartSec=, and may still succeed', () => {
  expect(after('-'.repeat(30), begun(0)).state).toEqual({
    status: 'pending',
    hasPassed: false,
    fault,
  });
  expect(after('-'.repeat(31), begun(0)).state.status).toBe('failing');
  expect(after(`${'-'.repeat(31)}++---++`, begun(0)).state.status).toBe('passing');
});

test('one verdict of podman is enough', () => {
  const count = afterFailure(trusted(0), check, { ...fault, code: 'container' }, 0);
  expect(count.state.status).toBe('failing');
});

test('a long CheckTimeoutSec= does not outlast CheckStartSec=', () => {
  const slow = { ...check, timeoutMs: 60_000 };
  expect(timeoutOf(begun(0), slow, 10_000)).toBe(20_000);
  expect(timeoutOf(trusted(0), slow, 10_000)).toBe(60_000);
});

test('containers are asked at the same moments', () => {
  const container: Check = { ...check, probe: { type: 'container' } };
  const next = (count: Count, ended: number): number =>
    nextProbeAt(count, container, { began: 0, ended });
  expect([next(trusted(0), 100), next(trusted(0), 4_200), next(begun(0), 4_200)]).toEqual([
    5_000, 5_000, 5_000,
  ]);
});
