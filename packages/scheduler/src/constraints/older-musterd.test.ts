import { createExplainer } from '../explain/explainer.ts';
import { MovingCluster } from '../testing/moving-cluster.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';

test.each([
  ['Check=tcp:80', 'Global=true'],
  ['DrainSec=5s', 'Global=true'],
  ['Rollback=no', ''],
])('%s avoids an older musterd, but is not evicted for one', (option, more) => {
  const cluster = new PlannedCluster();
  const install = (id: string, recordVersion: number): void => {
    const machine = cluster.machine(id).machines.get(id);
    if (machine !== undefined) cluster.machines.set(id, { ...machine, recordVersion });
  };
  const where = (): string[] => [...(cluster.assignments.get('a.service')?.keys() ?? [])];
  install('m1', 6);
  install('m2', 7);
  const file = `[Service]\nExecStart=/bin/a\n[X-Fleet]\n${option}\n${more}\n`;
  const moving = new MovingCluster(cluster.file('a.service', file));
  moving.finish();
  expect(where()).toEqual(['m2']);
  expect(createExplainer().explain(cluster.snapshot(), 'a.service')?.machines[0]).toMatchObject({
    reason: `its musterd is too old for ${option.split('=')[0]}=`,
  });
  install('m2', 6);
  moving.finish();
  expect(where()).toEqual(['m2']);
});
