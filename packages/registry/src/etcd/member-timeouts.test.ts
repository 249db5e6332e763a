import { MemberTimeouts } from './member-timeouts.ts';

const both = ({ callMs, silenceMs }: MemberTimeouts): number[] => [callMs, silenceMs];

test.each([
  [[], [2_000, 5_000]],
  [[500], [2_000, 5_000]],
  [[1_000], [4_000, 10_000]],
  [[9_000], [10_000, 40_000]],
  [
    [1_000, 5],
    [3_200, 8_000],
  ],
  [
    [1_000, 5, 5, 5, 5],
    [2_000, 5_000],
  ],
])('after responses in %j ms, the timeouts are %j', (durations, expected) => {
  const timeouts = new MemberTimeouts();
  for (const ms of durations) timeouts.answered(ms);
  expect(both(timeouts)).toEqual(expected);
});

test.each([
  [1_500, 2_000, 2_000],
  [2_000, 2_000, 4_000],
  [9_000, 2_000, 6_000],
  [9_000, 1_000, 3_000],
])('after a response in %i ms, a renewal of %i ms gets %i ms', (tookMs, usualMs, renewalMs) => {
  const timeouts = new MemberTimeouts();
  timeouts.answered(tookMs);
  expect(timeouts.renewalMs(usualMs)).toBe(renewalMs);
});

test('each connection that a silent member accepts gets twice the time', () => {
  const timeouts = new MemberTimeouts();
  const limits = [1, 2, 3, 4].map(() => {
    timeouts.reconnected(true);
    return timeouts.silenceMs;
  });
  expect(limits).toEqual([10_000, 20_000, 40_000, 40_000]);
});

test('a member that is unreachable gets the usual timeouts, so that its return is noticed soon', () => {
  const timeouts = new MemberTimeouts();
  timeouts.answered(9_000);
  timeouts.reconnected(true);
  timeouts.reconnected(false);
  expect(both(timeouts)).toEqual([2_000, 5_000]);
});
