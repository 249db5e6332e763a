import { PassPacer } from './pass-pacer.ts';

/** Returns the rests after quick passes that see these numbers of units. */
function rests(machines: number, ...counts: readonly number[]): number[] {
  const pace = new PassPacer();
  return counts.map((units) => {
    pace.begin();
    pace.planned({ units, machines });
    return pace.restMs(1);
  });
}

test('requests are gathered for at most a second, and only while new units reach many machines', () => {
  expect(rests(1_000, 0, 250, 1_500, 1_500, 1_501, 0)).toEqual([5, 500, 1_000, 5, 5, 5]);
  expect(rests(5, 0, 1_500)).toEqual([5, 10]);
  expect(rests(1_000, 0, 2_000)).toEqual([5, 5]);
});

test('a new leader does not take the units that it finds for a launch', () => {
  expect(rests(1_000, 1_500)).toEqual([5]);
});

test('only the time of work causes a rest', () => {
  const pace = new PassPacer();
  pace.waited(90);
  expect(pace.restMs(100)).toBe(40);
  pace.begin();
  expect(pace.restMs(100)).toBe(200);
});
