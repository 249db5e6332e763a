import { ProjectCluster, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

// A program that ignores $PORT is corrected with a fixed port and a single instance.

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(1);
  await cluster.start();
});
afterEach(() => cluster.stop());

const web = (program: string, count: number, port: string, health: string): Units =>
  template(
    'web',
    count,
    program,
    `Ports=${port}\nCheck=/up\nCheckStartSec=5s\n[Service]\nEnvironment=HEALTH=${health}`,
  );

test('a pruned instance that has never served ends before the other one gets the port', async () => {
  const first = await cluster.apply({ units: web('v1', 2, 'auto', 'never') });
  expect(first.state).toBe('stuck');
  const { systemd } = cluster.machine(1);
  const before = systemd.asked.length;

  const rollout = await cluster.apply({ units: web('v2', 1, '3000', 'good'), prune: true });
  expect(systemd.asked[before]).toEqual({ type: 'stop', unit: 'web@2.service' });
  expect(rollout.state).toBe('done');
  expect(await cluster.programs()).toEqual({ 'web@1': 'v2' });
});

test('it also ends if the other one has failed with the port already', async () => {
  await cluster.apply({ units: web('v1', 2, 'auto', 'never') });
  const units = web('v2', 1, '3000', 'never');
  await cluster.apply({ units });
  await cluster.apply({ units, prune: true });
  await cluster.clock.advance(10_000);
  expect(await cluster.programs()).not.toHaveProperty('web@2');
});

test('a pruned instance stays if the other one has had its port all along', async () => {
  await cluster.apply({ units: web('v1', 2, '300%i', 'never') });
  await cluster.apply({ units: web('v2', 1, '300%i', 'never'), prune: true });
  await cluster.clock.advance(30_000);
  expect(await cluster.programs()).toHaveProperty('web@2');
});

test.each([
  ['serves', 'good', '3000'],
  ['has served, and may recover', 'until-20', '3000'],
  ['cannot be in the way of Ports=auto', 'never', 'auto'],
])('a pruned instance that %s stays while the other one fails', async (_, health, port) => {
  await cluster.apply({ units: web('v1', 2, 'auto', health) });
  await cluster.clock.advance(60_000);
  const { systemd } = cluster.machine(1);
  // Otherwise a rollback would make the remaining instance serve again.
  systemd.script('web@1.service', { exitCode: 1 });
  const before = systemd.asked.length;

  await cluster.apply({ units: web('v2', 1, port, 'never'), prune: true });
  await cluster.clock.advance(30_000);
  expect(await cluster.progress()).toMatchObject({ state: 'stuck' });
  expect(systemd.asked.slice(before).map(({ unit }) => unit)).not.toContain('web@2.service');
});
