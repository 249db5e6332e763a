import type { DataOperation } from '@muster/core/model/data-operation';
import { storeFormat } from '@muster/core/model/releases';
import { PlannedCluster } from './testing/planned-cluster.ts';

const daily = 'OnCalendar=daily';

function withTimer({ timer = daily, fleet = 'MachineOf=job.service', machines = 2 } = {}) {
  const cluster = new PlannedCluster().machine('m1');
  if (machines > 1) cluster.machine('m2');
  cluster.unit('job.service', '', 'loaded');
  return cluster.file('job.timer', `[Timer]\n${timer}\n[X-Fleet]\n${fleet}\n`);
}

function assignmentIn(cluster: PlannedCluster) {
  cluster.settle();
  const [first] = cluster.assignments.get('job.timer')?.values() ?? [];
  if (first === undefined) throw new Error('the timer is nowhere');
  return first;
}

test.each([
  [daily, true, { limitMs: 900_000 }],
  [`${daily}\nRandomizedDelaySec=1h`, true, { limitMs: 4_500_000 }],
  [`${daily}\nPersistent=no`, true, { limitMs: 0 }],
  [`${daily}\nPersistent=yes`, true, {}],
  [`${daily}\nOnBootSec=1`, undefined, undefined],
  ['OnBootSec=1\nOnUnitActiveSec=1h', undefined, undefined],
  ['OnBootSec=1\nOnUnitActiveSec=15min', true, undefined],
  ['OnBootSec=1', undefined, undefined],
  ['OnUnitActiveSec=1h', undefined, undefined],
])('the defaults of a timer with %j', (timer, needsLease, limit) => {
  const assignment = assignmentIn(withTimer({ timer }));
  expect(assignment.needsLease).toBe(needsLease);
  expect(assignment.catchUp).toEqual(limit && { since: 0, ...limit });
  expect(assignment.onPartition).toBeUndefined();
});

test.each(['OnPartition=keep', 'Global=yes', 'MachineID=m1'])('%s needs no lease', (fleet) => {
  expect(assignmentIn(withTimer({ fleet })).needsLease).toBeUndefined();
});

test('a timer needs the lease from when the cluster has a second machine', () => {
  const cluster = withTimer({ machines: 1 });
  expect(assignmentIn(cluster).needsLease).toBeUndefined();
  expect(assignmentIn(cluster.machine('m2')).needsLease).toBe(true);
  expect(assignmentIn(cluster.lose('m2')).needsLease).toBe(true);
});

test('a timer needs no lease while it follows a pinned unit through others', () => {
  const cluster = withTimer()
    .unit('db.service')
    .unit('job.service', 'MachineOf=db.service', 'loaded');
  expect(assignmentIn(cluster).needsLease).toBe(true);
  expect(assignmentIn(cluster.unit('db.service', 'Sticky=yes')).needsLease).toBeUndefined();
  expect(assignmentIn(cluster.unit('db.service', 'Sticky=no')).needsLease).toBe(true);
});

test('the defaults begin with the end of an upgrade, and restart nothing', () => {
  const cluster = withTimer();
  cluster.format = storeFormat - 1;
  const { modRevision: _, ...before } = assignmentIn(cluster);
  expect([before.needsLease, before.catchUp]).toEqual([undefined, undefined]);
  cluster.format = storeFormat;
  const { machine, hash, restarts } = before;
  expect(assignmentIn(cluster)).toMatchObject({ machine, hash, restarts, needsLease: true });
});

test.each([
  ['move', undefined, 1000],
  ['move', 6000, 1000],
  ['move', 4000, 5000],
  ['restore', undefined, 5000],
] as const)('after a %s of data that ends at %s, runs count from %i', (kind, endedAt, since) => {
  const cluster = withTimer();
  const timer = cluster.units.get('job.timer');
  if (timer === undefined) throw new Error('there is no timer');
  cluster.units.set('job.timer', { ...timer, origin: { by: 'kim', at: 5000 } });
  const names = ['job.timer'];
  const origin = { by: 'kim', at: 1000 };
  const operation: DataOperation = {
    kind,
    unit: 'job.service',
    id: 'a',
    to: 'm2',
    phase: endedAt === undefined ? 'starting' : 'over',
    units: names,
    launched: names,
    loaded: [],
    paths: [],
    oldData: [],
    attempts: 1,
    origin,
    requestedAt: 1,
    messages: [],
    endedAt,
    modRevision: 1,
  };
  cluster.dataOperations = new Map([['job.service', operation]]);
  expect(assignmentIn(cluster).catchUp).toMatchObject({ since });
});
