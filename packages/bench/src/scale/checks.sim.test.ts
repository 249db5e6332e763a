import { flapRow, restRow } from './checks.ts';

jest.setTimeout(120_000);

test('checks that pass write nothing', async () => {
  expect(await restRow(10, 60_000)).toMatchObject({ isMet: true });
});

test.each([15, 305])('a check that changes every %i s is seldom written', async (seconds) => {
  expect(await flapRow(seconds)).toMatchObject({ isMet: true });
});
