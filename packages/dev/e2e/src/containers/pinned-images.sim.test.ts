import { planProject } from '@muster/control/projects/apply-project';
import { imagesOfLeftData } from '@muster/control/projects/older-images';
import { destroyUnits } from '@muster/control/units/destroy-units';
import { withImagePins } from '@muster/core/quadlet/pinned-images';
import { parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { FakeContainers } from '@muster/systemd/fake/fake-containers';
import { ProjectCluster } from '../projects/project-cluster.ts';
import type { Units } from '../projects/project-cluster.ts';

const [tag, digest] = ['r.test/db:16', `sha256:${'a'.repeat(64)}`];
const bare = `[Container]\nImage=${tag}\nVolume=store%i:/data\n`;
const pinned = serializeUnitFile({
  options: withImagePins(parseUnitFile(bare).options, [{ tag, digest, restarts: false }]),
});
const unit = (name: string, file: string): Units => [
  { name: `${name}.service`, file, desiredState: 'launched' },
];

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(1);
  const podman = new FakeContainers(cluster.clock);
  podman.registry.set(tag, 10).set(`r.test/db@${digest}`, 10);
  cluster.machine(1).containers = podman;
  await cluster.start();
});
afterEach(() => cluster.stop());

async function destroy(...names: string[]): Promise<void> {
  await destroyUnits(cluster.machine(1).registry.units, names, { by: 'operator' });
  await cluster.clock.advance(2000);
}
const lastUsed = async (name: string, project = 'shop') =>
  imagesOfLeftData(await cluster.snapshot(), { project, unit: `${name}.service`, file: bare });

test('the data of a destroyed unit name the image that has used them last', async () => {
  await cluster.apply({ units: unit('db', pinned) });
  expect(await lastUsed('db')).toBeNull();
  await destroy('db.service');
  for (const name of ['db', 'renamed']) expect(await lastUsed(name)).toEqual([`${tag}@${digest}`]);
  expect(await lastUsed('other', 'other')).toBeNull();
  expect((await cluster.plan({ units: unit('db', pinned) })).refusals).toEqual([]);
  expect((await cluster.plan({ units: unit('db', bare) })).refusals).toHaveLength(1);
});

test("so do the data of a template's instance", async () => {
  const template = { name: 'db@.service', file: pinned, desiredState: 'inactive' } as const;
  await cluster.apply({ units: [template, { name: 'db@1.service', desiredState: 'launched' }] });
  await destroy('db@1.service', 'db@.service');
  expect(await lastUsed('renamed@')).toEqual([`${tag}@${digest}`]);
});

test('data that an image without a pin has used get no digest', async () => {
  await cluster.apply({ units: unit('db', bare) });
  await destroy('db.service');
  expect(await lastUsed('db')).toEqual([]);
});

test("a reader's plan keeps the pins, which it cannot read", async () => {
  await cluster.apply({ units: unit('db', pinned) });
  const { units } = cluster.machine(1).registry;
  const reader = { units, explainer: createExplainer(), origin: { by: 'kim' }, isReader: true };
  const plan = (request: Units) => planProject(reader, 'shop', { units: request });
  expect(await plan(unit('db', bare))).toMatchObject({ hasChanges: false });
  const { id } = await cluster.plan({ units: unit('renamed', pinned) });
  expect(await plan(unit('renamed', bare))).toMatchObject({ id });
});
