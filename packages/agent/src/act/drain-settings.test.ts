import { planClientDrains, unknownDnsVisibility } from '../decide/drain.ts';
import type { UnitInput } from '../decide/unit-task.ts';
import { DrainSettingsCache } from './drain-settings.ts';

const unit = 'proxy.service';
const proxy =
  '[Service]\nExecStart=/bin/haproxy\n[X-Fleet]\nGlobal=yes\nProxy=haproxy\nCheck=tcp\nPorts=80\n';

test.each([
  ['', 10_000],
  ['DrainSec=2s', 2_000],
  ['DrainSec=80s', 80_000],
])('a proxy with "%s" waits %i ms before it stops', async (line, ms) => {
  const loaded = { activeState: 'active', subState: 'running', job: null };
  const input = { unit, loaded, assignment: null, checkpoint: { hash: 'h' } } as UnitInput;
  const cache = new DrainSettingsCache({ debug: () => {} });
  await cache.read([input], { unitFiles: async () => new Map([['h', proxy + line]]) });
  const settings = cache.drain(input, null);
  if (settings === null) throw new Error('the proxy does not wait');
  const copy = { ...unknownDnsVisibility, ...settings, isServing: true, proxies: null };
  const facts = { now: 0, goesDown: true, copies: new Map([[unit, copy]]), bonds: [] };
  expect(planClientDrains([], [input], facts).waitsEnd).toEqual([ms]);
});
