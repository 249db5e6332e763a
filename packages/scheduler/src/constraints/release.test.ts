import { previousRelease } from '@muster/core/model/releases';
import { createExplainer } from '../explain/explainer.ts';
import { MovingCluster } from '../testing/moving-cluster.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';

test('a machine from before the previous release keeps its units, and gets no new ones', () => {
  const cluster = new PlannedCluster();
  const runWith = (recordVersion: number, unit: string): void => {
    const machine = cluster.machine('m1').machines.get('m1');
    if (machine !== undefined) cluster.machines.set('m1', { ...machine, recordVersion });
    cluster.file(unit, '[Service]\nExecStart=/bin/true\n');
    new MovingCluster(cluster).finish();
  };
  runWith(previousRelease.recordVersion, 'a.service');
  runWith(previousRelease.recordVersion - 1, 'b.service');

  expect([...cluster.assignments.keys()]).toEqual(['a.service']);
  const { machines } = createExplainer().explain(cluster.snapshot(), 'b.service') ?? {};
  expect(machines).toMatchObject([{ reason: 'its musterd is too old: upgrade it' }]);
});
