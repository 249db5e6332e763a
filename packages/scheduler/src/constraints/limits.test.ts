import type { Machine } from '@muster/core/model/machine';
import { createExplainer } from '../explain/explainer.ts';
import { MovingCluster } from '../testing/moving-cluster.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';

const unit = 'shop-a.service';
const plain = '[Service]\nExecStart=/bin/a\n';
const marked = `${plain}[X-Muster]\nConfined=shop 1\n`;
let cluster: PlannedCluster;

function change(id: string, facts: Partial<Machine>): void {
  const machine = cluster.machine(id).machines.get(id);
  if (machine !== undefined) cluster.machines.set(id, { ...machine, ...facts });
}

function limit(...machines: string[]): void {
  const amounts = { memoryBytes: 1, milliCpus: 1, units: 1, modRevision: 1 };
  const lists = { machines, ports: [], hosts: [], denyAddresses: [] };
  cluster.limits.set('shop', { project: 'shop', origin: { at: 0, by: '' }, ...amounts, ...lists });
}

function places(name = unit): string[] {
  new MovingCluster(cluster).finish();
  return [...(cluster.assignments.get(name)?.keys() ?? [])];
}

const onFirst = () => createExplainer().explain(cluster.snapshot(), unit)?.machines[0];

beforeEach(() => {
  cluster = new PlannedCluster().machine('m1');
  limit();
});

test.each([plain, `${plain}[X-Fleet]\nGlobal=true\n`, marked.replace('shop', 'blog')])(
  'a unit with the prefix and without the mark of the project gets no machine: %j',
  (text) => {
    cluster.file(unit, text).file('shopping.service', plain);
    expect([places(), places('shopping.service')]).toEqual([[], ['m1']]);
    expect(onFirst()).toMatchObject({ reason: expect.stringContaining('has no sandbox') });
  },
);

test('a running unit is not given a text without the mark', () => {
  cluster.file(unit, marked);
  expect(places()).toEqual(['m1']);
  cluster.file(unit, plain);
  expect(places()).toEqual([]);
});

test('shop.service obeys the limits only if the project has applied it', () => {
  const name = 'shop.service';
  const apply = (text: string): void => {
    const stored = cluster.file(name, text).units.get(name);
    if (stored) cluster.units.set(name, { ...stored, project: { name: 'shop', revision: 1 } });
  };
  cluster.file(name, plain);
  expect(places(name)).toEqual(['m1']);
  apply(`${plain}UMask=077\n`);
  expect(places(name)).toEqual([]);
  apply(marked);
  expect(places(name)).toEqual(['m1']);
  limit('zone=b');
  expect(places(name)).toEqual([]);
});

test('a unit cannot widen the machines of its project, and follows when they change', () => {
  change('m1', { metadata: { zone: 'a' } });
  change('m2', { metadata: { zone: 'b' } });
  limit('zone=b');
  cluster.file(unit, `${marked}[X-Fleet]\nMachineMetadata=zone=a zone=b\n`);
  expect(places()).toEqual(['m2']);
  expect(onFirst()).toMatchObject({
    reason: '--machines of shop wants zone=b, the machine has zone=a',
  });
  limit('zone=a');
  expect(places()).toEqual(['m1']);
});

test('a machine that cannot confine gets no confined unit, but keeps one', () => {
  change('m1', { cannotConfine: true });
  cluster.machine('m2').file(unit, marked);
  expect(places()).toEqual(['m2']);
  expect(onFirst()).toMatchObject({ reason: expect.stringContaining('too old for sandboxed') });
  change('m2', { cannotConfine: true });
  expect(places()).toEqual(['m2']);
});

test('a machine that cannot isolate runs the units of a project only while it is open', () => {
  change('m1', { isolationProblem: 'nft is missing' });
  cluster.file(unit, marked);
  expect(places()).toEqual(['m1']);
  const open = cluster.limits.get('shop');
  if (open !== undefined) cluster.limits.set('shop', { ...open, connect: [] });
  expect(places()).toEqual([]);
  expect(onFirst()).toMatchObject({
    reason: 'it cannot enforce --connect of shop, because nft is missing',
  });
  change('m2', {});
  expect(places()).toEqual(['m2']);
});
