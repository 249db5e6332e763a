import { planClientDrains, unknownDnsVisibility } from './drain.ts';
import type { UnitInput } from './unit-task.ts';

test.each([
  ['a proxy goes on with its wait', true, [10_000]],
  ['another copy has no clients left', false, []],
])('while systemd restarts it after a crash, %s', (_, isProxy, waitsEnd) => {
  const unit = 'a.service';
  const loaded = { activeState: 'activating', subState: 'auto-restart', job: null };
  const input = { unit, loaded, checkpoint: { leavesUntil: 10_000 } } as UnitInput;
  const drain = { drainMs: 10_000, isDefault: true, hasName: true, isProxy };
  const copy = { ...unknownDnsVisibility, ...drain, isServing: false, proxies: null };
  const facts = { now: 1_000, goesDown: true, copies: new Map([[unit, copy]]), bonds: [] };
  expect(planClientDrains([], [input], facts).waitsEnd).toEqual(waitsEnd);
});
