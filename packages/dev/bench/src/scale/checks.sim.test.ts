// suite: nightly
import { flapRow, restRow } from './checks.ts';

jest.setTimeout(120_000);

test('checks that pass write nothing', async () => {
  const { writes, passing, probes } = await restRow(10, 60_000);
  expect({ writes, passing }).toEqual({ writes: 0, passing: 50 });
  expect(probes).toBeGreaterThan(passing);
});

test.each([15, 305])('a check that changes every %i s is seldom written', async (seconds) => {
  const { writes } = await flapRow(seconds);
  expect(writes).toBeGreaterThan(0);
  expect(writes).toBeLessThanOrEqual(40);
});
