import { sumTraffic } from '@muster/core/model/traffic';
import { isRouteFailing, nextErrorStreak } from './failing-routes.ts';
import type { ErrorStreak } from './failing-routes.ts';

/** The counts are those of each sample of 5 s. */
type Phase = [seconds: number, requests: number, errors: number];

function failsAfter(phases: readonly Phase[]): boolean {
  const samples = phases.flatMap(([seconds, requests, errors]) =>
    Array.from({ length: seconds / 5 }, () => ({ requests, errors, totalMs: 0 })),
  );
  let streak: ErrorStreak | null = null;
  for (const [i, { errors }] of samples.entries()) {
    const lastMinute = sumTraffic(samples.slice(Math.max(0, i - 11), i + 1));
    streak = nextErrorStreak(streak, { newErrors: errors, lastMinute }, i * 5000);
  }
  return isRouteFailing(streak);
}

const failing = (seconds: number, percent = 100): Phase => [seconds, 100, percent];
const quiet = (seconds: number): Phase => [seconds, 0, 0];
const rare = (length: number) => Array.from({ length }, (): Phase[] => [[5, 1, 1], quiet(295)]);

test.each<[string, Phase[], boolean]>([
  ['all requests fail for two minutes', [failing(125)], true],
  ['they fail for less', [failing(115)], false],
  ['most requests fail', [failing(125, 60)], true],
  ['half of them fail', [failing(600, 50)], false],
  ['a burst of errors is followed by silence', [failing(10), quiet(600)], false],
  ['two short outages follow each other', [failing(90), failing(60, 0), failing(90)], false],
  ['nine rare requests fail', rare(9).flat(), false],
  ['ten rare requests fail', rare(10).flat(), true],
  ['the share falls a little below one half', [failing(125), failing(600, 45)], true],
  ['the route works again', [failing(3600), failing(50, 0)], false],
  ['the visitors give up', [failing(125), quiet(300)], true],
  ['nobody comes for six minutes', [failing(125), quiet(360)], false],
])('%s', (_, phases, expected) => {
  expect(failsAfter(phases)).toBe(expected);
});
