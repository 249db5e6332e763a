import { mkdtempSync, rmSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import type { Clock } from '@muster/core/runtime/clock';
import { UnitListCache } from './unit-list.ts';

const directory = mkdtempSync(join(tmpdir(), 'muster-exports-'));
utimesSync(directory, 0, 0);
afterAll(() => rmSync(directory, { recursive: true }));

test.each([
  ['active', 'running', [0, 10]],
  ['activating', 'auto-restart', [0, 2, 4, 6, 8, 10]],
])('a list with a unit that is %s (%s) is read at %j s', async (activeState, subState, seconds) => {
  let second = 0;
  const clock = { now: () => 1_000_000, monotonic: () => second * 1000 } as Clock;
  const unit = { name: 'a.service', loadState: 'loaded', activeState, subState, job: null };
  const list = new UnitListCache(directory, clock);
  const reads: number[] = [];
  const fetch = (): Promise<LoadedUnit[]> => {
    reads.push(second);
    return Promise.resolve([unit]);
  };
  for (; second <= 10; second += 1) await list.get(fetch);
  expect(reads).toEqual(seconds);
});
