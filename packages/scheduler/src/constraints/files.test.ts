import type { Machine } from '@muster/core/model/machine';
import { createExplainer } from '../explain/explainer.ts';
import { MovingCluster } from '../testing/moving-cluster.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';

/** @param places - each is a destination, and may end with `:arch=…` */
function textWith(places: readonly string[], fleet = ''): string {
  const files = places.map((place) => `Files=a:${place}\n`).join('');
  const bundles = places.map((place) => `Tree=sha256:${'a'.repeat(64)}:${place}\n`).join('');
  return `[Service]\nExecStart=/bin/a\n[X-Fleet]\n${files}${fleet}\n[X-Files]\n${bundles}`;
}

function scene(machines: Readonly<Record<string, Partial<Machine>>>) {
  const cluster = new PlannedCluster();
  const install = (id: string, facts: Partial<Machine>): void => {
    const machine = cluster.machine(id).machines.get(id);
    if (machine !== undefined) cluster.machines.set(id, { ...machine, ...facts });
  };
  for (const [id, facts] of Object.entries(machines)) install(id, facts);
  const where = (): string[] => {
    new MovingCluster(cluster).finish();
    return [...(cluster.assignments.get('a.service')?.keys() ?? [])].sort();
  };
  const reasons = (): unknown =>
    createExplainer()
      .explain(cluster.snapshot(), 'a.service')
      ?.machines.map(({ reason }) => reason);
  return { cluster, install, where, reasons };
}

const mixed = { m1: { architecture: 'x86-64' }, m2: { architecture: 'arm64' }, m3: {} };

test.each([
  [['/a'], ['m1', 'm2', 'm3']],
  [['/a:arch=arm64'], ['m2']],
  [
    ['/a:arch=arm64', '/a'],
    ['m1', 'm2', 'm3'],
  ],
  [
    ['/a:arch=arm64', '/a:arch=x86-64', '/b'],
    ['m1', 'm2'],
  ],
  [['/a:arch=arm64', '/a:arch=x86-64', '/b:arch=x86-64'], ['m1']],
  [['/a:arch=arm64', '/b:arch=x86-64'], []],
])('a global unit with %j runs on %j', (places, expected) => {
  const { cluster, where } = scene(mixed);
  cluster.file('a.service', textWith(places, 'Global=true'));
  expect(where()).toEqual(expected);
});

test('explain says why no machine takes the unit', () => {
  const { cluster, where, reasons } = scene({ m1: mixed.m1, m3: mixed.m3 });
  cluster.file('a.service', textWith(['/a:arch=arm64']));
  expect(where()).toEqual([]);
  expect(reasons()).toEqual([
    'the unit has no complete Files= for x86-64, only for arm64',
    'its architecture is not known',
  ]);
});

test.each(['', 'Global=true'])('only a known architecture evicts a unit with "%s"', (fleet) => {
  const { cluster, install, where } = scene(mixed);
  cluster.file('a.service', textWith(['/a:arch=arm64'], fleet));
  expect(where()).toEqual(['m2']);
  expect(cluster.assignments.get('a.service')?.get('m2')?.hasTrees).toBe(true);
  install('m2', {});
  expect(where()).toEqual(['m2']);
  install('m1', { architecture: 'arm64' });
  install('m2', { architecture: 'x86-64' });
  expect(where()).toEqual(['m1']);
});
