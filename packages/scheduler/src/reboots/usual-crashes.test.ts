import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PackageUpdates } from '@muster/core/model/package-updates';
import { isUsualCrash, withUsualCrashes } from './usual-crashes.ts';

const unit = 'app.service';

/** Returns the record after freezes at which the unit had crashed after these times. */
function afterFreezes(...runsMs: number[]): PackageUpdates {
  let updates: PackageUpdates = {
    group: 'default',
    soakMs: 0,
    frozenAt: 0,
    machines: [],
    begun: [],
    soaked: {},
    modRevision: 0,
  };
  for (const ranMs of runsMs) {
    const state = { unit, machine: 'm1', crash: { result: 'exit-code', upMs: ranMs, ranMs } };
    const states: ReadonlyMap<string, ReadonlyMap<string, object>> = new Map([
      [unit, new Map([['m1', state]])],
    ]);
    updates = withUsualCrashes({ states } as ClusterSnapshot, updates, 0);
  }
  return updates;
}

test('declines that each soak tolerates do not add up', () => {
  const updates = afterFreezes(900, 300);
  expect([300, 100].map((ms) => isUsualCrash(updates, unit, ms))).toEqual([true, false]);
});

test('a decline that no soak would have passed has another cause, and becomes usual', () => {
  expect(isUsualCrash(afterFreezes(900, 100), unit, 100)).toBe(true);
});
