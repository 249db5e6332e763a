import { createExplainer } from '@muster/scheduler/explain/explainer';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';

const cluster = new MemoryCluster(2);
afterAll(() => cluster.stop());

test('at no revision does a drained machine have units that still move', async () => {
  await cluster.start();
  await cluster.write('a.service', '[Service]\nExecStart=/bin/sleep infinity\n');
  expect(await cluster.where('a.service')).toEqual([1]);
  const { units } = cluster.machine(1).registry;
  const view = await units.cluster();
  const seen = new Set<string>();
  view.onChange(() => {
    const snapshot = view.snapshot();
    const left = createExplainer().drain(snapshot, 'm1', false);
    seen.add(`${snapshot.maintenance.get('m1')?.task?.state}: ${left.length} left`);
  });
  const origin = { by: 'test' };
  const task = { type: 'drain', state: 'draining', since: 0, units: 1, origin } as const;
  await units.writeMaintenance('m1', { task }, 0);
  await cluster.clock.advance(20_000);
  expect([...seen]).toEqual(['draining: 1 left', 'drained: 0 left']);
});
