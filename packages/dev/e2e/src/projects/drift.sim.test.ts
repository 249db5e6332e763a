import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { detectDrift } from '../../../../musterctl/deploy/src/sync/drift.ts';
import type { Drift } from '../../../../musterctl/deploy/src/sync/drift.ts';
import { ProjectCluster, service, template } from './project-cluster.ts';

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(3);
  await cluster.start();
});
afterEach(() => cluster.stop());

const drift = async (request: ProjectApplyRequest): Promise<Drift | null> =>
  detectDrift(await cluster.plan(request), false);

test('units that were stopped or added by hand are a drift, which a reset ends', async () => {
  const units = template('web', 2);
  await cluster.apply({ units });
  expect(await drift({ units })).toBeNull();
  await cluster.byHand({ name: 'web@1.service', desiredState: 'loaded' });
  await cluster.byHand({ name: 'web@3.service', desiredState: 'launched' });
  expect(await drift({ units })).toEqual({
    cause: 'by-hand',
    units: [
      { unit: 'web@1.service', difference: expect.stringContaining('stopped by') },
      { unit: 'web@3.service', difference: 'added by hand' },
    ],
  });
  await cluster.apply({ units, reset: true });
  expect(await drift({ units })).toEqual({
    cause: 'left',
    units: [{ unit: 'web@3.service', difference: 'not in the commit' }],
  });
  await cluster.apply({ units, reset: true, prune: true });
  expect(await drift({ units })).toBeNull();
});

test('what a stuck rollout has still to do is no drift', async () => {
  await cluster.apply({ units: [service('a'), service('old')] });
  const unplaced = 'MachineMetadata=no=where\n[Unit]\nBefore=a.service';
  const units = [service('a', 'v2'), service('b', 'v1', unplaced)];
  expect(await cluster.apply({ units, prune: true })).toMatchObject({ state: 'stuck' });
  expect(await drift({ units })).toBeNull();
});
