import { growthOf } from './growth.ts';
import type { Usage } from './growth.ts';

test.each<[string, (round: number) => Partial<Usage>, boolean]>([
  ['growth in the first half', (round) => ({ kiB: Math.min(round, 10) * 5000 }), true],
  ['one peak', (round) => (round === 19 ? { kiB: 90_000, descriptors: 60 } : {}), true],
  ['a leak of memory', (round) => ({ kiB: 50_000 + round * 2000 }), false],
  ['a leak of descriptors', (round) => ({ descriptors: 30 + round }), false],
  ['a restart', (round) => ({ pid: round < 5 ? 1 : 2 }), false],
  ['unreadable figures', () => ({ kiB: NaN }), false],
])('the soak test judges %s', (_, change, wanted) => {
  const samples = Array.from({ length: 20 }, (__, round) => ({
    pid: 1,
    kiB: 50_000,
    descriptors: 30,
    ...change(round),
  }));
  expect(growthOf(samples).isSteady).toBe(wanted);
});
