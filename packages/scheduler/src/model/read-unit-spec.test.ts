import { parseRequirements } from '@muster/core/options/requirements';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import { buildModel } from '../planner/incremental-model.ts';
import { PlannedCluster, textOf } from '../testing/planned-cluster.ts';

const names = [
  'a.service',
  'b.service',
  'web@1.service',
  'web@2.service',
  'No_Name.service',
  'a.socket',
  'b.socket',
  'a.mount',
];

function specsOf(fleet: string) {
  const cluster = new PlannedCluster();
  for (const name of names) cluster.unit(name, fleet);
  return buildModel(cluster.snapshot(), new Map()).specs;
}

test('services with the same file share what was read from it', () => {
  const specs = specsOf('Ports=80');
  expect(specs.get('web@1.service')).toMatchObject({
    name: 'web@1.service',
    ports: [{ port: 80 }],
  });
  expect(specs.get('web@1.service')?.requirements).toBe(specs.get('a.service')?.requirements);
});

test.each([
  'Ports=80',
  'Conflicts=x@%i.service',
  'MachineOf=b.service',
  'OnPartition=stop',
  'Spread=zone',
  'Replaces=a.service',
])('with %s, each unit is read as if it were the only one', (fleet) => {
  const specs = specsOf(fleet);
  for (const name of names) {
    const { requirements, problems } = parseRequirements(parseUnitFile(textOf(fleet)), name);
    expect([name, specs.get(name)?.requirements]).toEqual([
      name,
      problems.length === 0 ? requirements : undefined,
    ]);
  }
});

test('with Ports=auto, instances of two templates with the same file each avoid their own', () => {
  const both = ['web@1.service', 'front@1.service'];
  const cluster = new PlannedCluster();
  for (const name of both) cluster.unit(name, 'Ports=auto');
  const { specs } = buildModel(cluster.snapshot(), new Map());
  const avoided = both.map((name) => specs.get(name)?.requirements.preferences?.avoidUnits);
  expect(avoided).toEqual([['web@*.service'], ['front@*.service']]);
});
