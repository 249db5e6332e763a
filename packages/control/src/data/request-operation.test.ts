import type { Maintenance, MaintenanceTask } from '@muster/core/model/maintenance';
import { PlannedCluster } from '../../../scheduler/src/testing/planned-cluster.ts';
import { forWayBack } from './request-operation.ts';

const origin = { by: 'root' };
const task = { origin, since: 0, units: 1 };
const reboot = { ...task, type: 'reboot', bootId: 'a', group: 'default' } as const;

test.each<[string, MaintenanceTask | undefined, string[]]>([
  ['ignores a cordon', undefined, ['m2']],
  ['ignores a drain', { ...task, type: 'drain', state: 'drained' }, ['m2']],
  ['ignores a reboot that waits', { ...reboot, state: 'waiting' }, ['m2']],
  ['respects a reboot that has begun', { ...reboot, state: 'draining' }, ['m1', 'm2']],
])('the way back to m1 %s', (_, ofOldMachine, closed) => {
  const maintenance = new Map<string, Maintenance>([
    [
      'm1',
      {
        machine: 'm1',
        modRevision: 1,
        cordon: { origin },
        ...(ofOldMachine && { task: ofOldMachine }),
      },
    ],
    ['m2', { machine: 'm2', modRevision: 1, cordon: { origin } }],
  ]);
  const snapshot = { ...new PlannedCluster().snapshot(), maintenance };

  const planned = forWayBack(snapshot, { unit: 'db.service', original: { machine: 'm1' } });

  expect([...planned.maintenance.keys()]).toEqual(closed);
});
