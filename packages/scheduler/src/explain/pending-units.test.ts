import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import { createExplainer } from './explainer.ts';
import { dryRun } from './dry-run.ts';
import { buildModel } from '../planner/incremental-model.ts';
import { PlannedCluster as Cluster } from '../testing/planned-cluster.ts';

const pending = (cluster: Cluster): ReturnType<PlacementExplainer['pending']> =>
  createExplainer().pending({
    ...cluster.snapshot(),
    leader: { machine: 'm1', apiUrl: null, createRevision: 1 },
  });

test('lists units that should be on a machine and are on none, by name, with a short reason', () => {
  const cluster = new Cluster().machine('m1', { az: 'a' }).machine('m2', { az: 'a' }).machine('m3');
  cluster.unit('z.service', 'MachineMetadata=az=b').unit('ok.service');
  cluster.unit('all.service', 'Global=true\nMachineMetadata=az=c');
  cluster.unit('idle.service', '', 'inactive').unit('t@.service', '', 'inactive').settle();
  cluster.unit('new.service');
  expect(pending(cluster)).toEqual([
    {
      unit: 'all.service',
      machine: null,
      code: 'refused',
      reason:
        'no machine matches: 2 machines: MachineMetadata wants az=c, the machine has az=a; 1 more for other reasons',
    },
    {
      unit: 'new.service',
      machine: null,
      code: 'placing',
      reason: 'the leader is about to put it on m2',
    },
    {
      unit: 'z.service',
      machine: null,
      code: 'refused',
      reason:
        'no machine can take it: 2 machines: MachineMetadata wants az=b, the machine has az=a; 1 more for other reasons',
    },
  ]);
});

test('a unit on an absent machine is pending, unless it is on another machine as well', () => {
  const cluster = new Cluster().machine('m1').machine('m2');
  cluster.unit('a.service', 'MachineID=m1').unit('g.service', 'Global=true').settle();
  cluster.lose('m1');
  expect(pending(cluster)).toEqual([
    {
      unit: 'a.service',
      machine: 'm1',
      code: 'refused',
      reason: 'its machine m1 is down and MachineID allows no other',
    },
  ]);
});

test('a machine with an unreadable record keeps its units', () => {
  const cluster = new Cluster().machine('m1').unit('a.service');
  cluster.settle();
  cluster.lose('m1').corrupt.push({ key: '/muster/machine/m1', problem: 'not JSON' });
  expect(pending(cluster)).toEqual([]);
});

test('an unreadable record is the reason for its unit', () => {
  const cluster = new Cluster().machine('m1').unit('a.service');
  cluster.corrupt.push({ key: '/muster/placement/a.service', problem: 'not JSON' });
  expect(pending(cluster)).toEqual([
    {
      unit: 'a.service',
      machine: null,
      code: 'unreadable',
      reason: '/muster/placement/a.service: not JSON',
    },
  ]);
});

test('the list is current after every change', () => {
  const cluster = new Cluster().machine('m1').unit('a.service');
  const explainer = createExplainer();
  const names = (): string[] => explainer.pending(cluster.snapshot()).map(({ unit }) => unit);
  expect(names()).toEqual(['a.service']);
  cluster.unit('b.service', 'MachineMetadata=az=b');
  expect(names()).toEqual(['a.service', 'b.service']);
  cluster.settle();
  expect(names()).toEqual(['b.service']);
});

test('only the first machines are checked for the list, but all for an explanation', () => {
  const cluster = new Cluster();
  for (let i = 10; i < 50; i += 1) cluster.machine(`m${i}`, { az: i < 12 ? 'a' : 'b' });
  cluster.unit('a.service', 'MachineMetadata=az=c').unit('b.service', 'MemoryReservation=2');
  expect(pending(cluster).map(({ reason }) => reason)).toEqual([
    'no machine can take it: 30 machines: MachineMetadata wants az=c, the machine has az=b; 2 more for other reasons (the first 32 of 40 were asked)',
    'no machine can take it: 32 machines: MemoryReservation=2 wants 2 of memory, the machine has 1 (the first 32 of 40 were asked)',
  ]);
  const said = createExplainer().explain(cluster.snapshot(), 'b.service');
  expect(said?.machines.map(({ verdict }) => verdict)).toEqual(Array(40).fill('refuses'));
});

test('a dry run reports the reasons of only a few machines for each unit', () => {
  const cluster = new Cluster();
  for (let i = 10; i < 60; i += 1) cluster.machine(`m${i}`);
  for (let i = 0; i < 20; i += 1) cluster.unit(`u${i}.service`, `MachineID=none${i}`);
  const { unplaced } = dryRun(buildModel(cluster.snapshot(), new Map()));
  expect([...unplaced.values()].map(({ machines }) => machines.length)).toEqual(Array(20).fill(32));
});
