import type { PlacementPreview } from '@muster/core/interfaces/explainer';
import type { Unit } from '@muster/core/model/unit';
import { hashUnitFile, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { createExplainer } from './explainer.ts';
import { PlannedCluster as Cluster } from '../testing/planned-cluster.ts';

/** Previews units with these lines in `[X-Fleet]`. */
function preview(
  cluster: Cluster,
  wanted: Record<string, string>,
  destroyed: readonly string[] = [],
): PlacementPreview {
  const files = new Map<string, string>();
  const units = Object.entries(wanted).map(([name, fleet]): Unit => {
    const file = parseUnitFile(`[Service]\nExecStart=/bin/true\n[X-Fleet]\n${fleet}\n`);
    const hash = hashUnitFile(file);
    files.set(hash, serializeUnitFile(file));
    const createRevision = cluster.units.get(name)?.createRevision ?? cluster.revision + 1;
    const modRevision = cluster.revision + 1;
    const origin = { by: 'test' };
    return {
      name,
      hash,
      desiredState: 'launched',
      restarts: 0,
      origin,
      createRevision,
      modRevision,
    };
  });
  const snapshot = { ...cluster.snapshot(), leader: null };
  return createExplainer().preview(snapshot, { units, files, destroyed });
}

/** unit → `machine verdict` for each machine that has or gets it; otherwise why it is on none. */
const places = ({ units }: PlacementPreview): Record<string, string[]> =>
  Object.fromEntries(
    units.map(({ unit, status, reason, machines }) => {
      const own = machines.filter(({ verdict }) => verdict === 'holds' || verdict === 'takes');
      const where = own.map(({ machine, verdict }) => `${machine} ${verdict}`);
      return [unit, status === 'placed' ? where : [`${status}: ${reason}`]];
    }),
  );

test('new units are placed one after the other, and each counts for the next', () => {
  const cluster = new Cluster().machine('m1').machine('m2').unit('a.service');
  cluster.settle();
  const said = preview(cluster, { 'b.service': '', 'c.service': '', 'd.service': '' });
  expect(places(said)).toEqual({
    'b.service': ['m2 takes'],
    'c.service': ['m1 takes'],
    'd.service': ['m2 takes'],
  });
  expect(said.others).toEqual([]);
  expect(cluster.plan().changes).toEqual([]);
});

test('placed units stay, and conflicts between requested units count', () => {
  const cluster = new Cluster().machine('m1').machine('m2').unit('a.service', 'Conflicts=b@*');
  cluster.settle();
  const conflict = 'Conflicts=b@*';
  expect(
    places(
      preview(cluster, { 'a.service': conflict, 'b@1.service': conflict, 'b@2.service': conflict }),
    ),
  ).toEqual({
    'a.service': ['m1 holds'],
    'b@1.service': ['m2 takes'],
    'b@2.service': ['pending: no machine can take it'],
  });
});

test('a unit that has to leave its machine is shown where it will be', () => {
  const cluster = new Cluster().machine('m1', { az: 'a' }).machine('m2', { az: 'b' });
  cluster.unit('a.service', 'MachineMetadata=az=a').settle();
  expect(places(preview(cluster, { 'a.service': 'MachineMetadata=az=b' }))).toEqual({
    'a.service': ['m2 takes'],
  });
});

test('the same for a unit that has to end before it may be elsewhere', () => {
  const cluster = new Cluster().machine('m1', { az: 'a' }).machine('m2', { az: 'b' });
  cluster.unit('a.service', 'OnPartition=stop\nMachineMetadata=az=a').settle();
  const fleet = 'OnPartition=stop\nMachineMetadata=az=b';
  expect(places(preview(cluster, { 'a.service': fleet }))).toEqual({ 'a.service': ['m2 takes'] });
});

test('units that would have to leave are listed', () => {
  const cluster = new Cluster().machine('m1').machine('m2').unit('old.service').unit('x.service');
  cluster.settle();
  const said = preview(cluster, { 'new.service': 'Replaces=old.service' });
  expect(places(said)).toEqual({ 'new.service': ['m1 takes'] });
  expect(said.others).toEqual([
    {
      unit: 'old.service',
      leaves: ['m1'],
      takes: ['m2'],
      reason: 'replaced by new.service',
    },
  ]);
});

test('changes that would happen anyway are not listed', () => {
  const cluster = new Cluster().machine('m1').machine('m2').unit('a.service');
  cluster.settle();
  cluster.lose('m1').unit('b.service');
  expect(preview(cluster, { 'c.service': '' }).others).toEqual([]);
});

test('a global unit goes to each machine that matches', () => {
  const cluster = new Cluster().machine('m1').machine('m2', { disk: 'ssd' }).machine('m3');
  expect(places(preview(cluster, { 'a.service': 'Global=true' }))).toEqual({
    'a.service': ['m1 takes', 'm2 takes', 'm3 takes'],
  });
});

test('the machines of units that are destroyed are free', () => {
  const cluster = new Cluster().machine('m1').unit('a@1.service', 'Conflicts=a@*');
  cluster.unit('b.service').settle();
  const said = preview(cluster, { 'a@2.service': 'Conflicts=a@*' }, ['a@1.service']);
  expect(places(said)).toEqual({ 'a@2.service': ['m1 takes'] });
  expect(said.others).toEqual([]);
});
