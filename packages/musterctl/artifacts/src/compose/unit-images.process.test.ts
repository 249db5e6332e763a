// needs: git
import { execFileSync } from 'node:child_process';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { encodeClusterIdRecord } from '../../../../registry/src/records/codec.ts';
import { m1, useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';

jest.setTimeout(120_000);

const cli = useCliCluster();
const tag = 'registry.test/web:1';
const digest = `sha256:${'a'.repeat(64)}`;
const container = `[Container]\nImage=${tag}\n`;
const folders = {
  units: { 'muster.yaml': 'project: app', 'a.container': container, 'b.container': container },
  compose: {
    'compose.yaml': `name: app\nservices: { a: { image: ${tag} }, b: { image: ${tag} } }`,
  },
};
let isRegistryUp: boolean;
let queries: number;

const apply = (...args: string[]) => cli().musterctl('apply', '--no-block', ...args);
const planId = async (): Promise<string> =>
  JSON.parse((await cli().musterctl('plan', '-o', 'json', 'units')).out).id;

async function countPinnedFiles(): Promise<number> {
  const { projectRevisions, files } = (await cli().cluster.units.cluster()).snapshot();
  const units = projectRevisions.get('app')?.get(1)?.units;
  if (units === undefined) throw new Error('no revision is stored');
  const line = `PinnedImage=${tag}@${digest}`;
  return [...units.values()].filter(({ hash }) => files.get(hash)?.includes(line)).length;
}

beforeEach(async () => {
  [isRegistryUp, queries] = [true, 0];
  cli().cluster.addMachine(m1, '10.0.0.1', { podman: '5.4.2' });
  cli().containers = {
    describeImages: async () => {
      queries += 1;
      if (!isRegistryUp) throw new Error('the registry does not answer');
      return [{ source: tag, id: 'a', digest, isNew: false, volumes: [] }];
    },
  };
  await cli().restartServer();
  for (const [name, files] of Object.entries(folders)) writeFiles(`${cli().dir}/${name}`, files);
});

test.each(Object.keys(folders))('apply pins a new tag of %s with one query', async (folder) => {
  expect(await apply('--yes', folder)).toMatchObject({ status: 0 });
  expect([await countPinnedFiles(), queries]).toEqual([2, 1]);
});

test('sync pins a new tag, and then sees no drift', async () => {
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  for (const words of ['init -b main', 'add -A', 'commit -m first'])
    execFileSync('git', [...identity, ...words.split(' ')], { cwd: `${cli().dir}/units` });
  await cli().musterctl('sync', 'units');
  expect(await countPinnedFiles()).toBe(2);
  expect((await cli().musterctl('sync', 'units')).out).toMatch(/^Nothing new for app in \w+\.\n$/);
});

test('start --replace keeps the pin of a tag that stays', async () => {
  const pin = `[X-Fleet]\nPinnedImage=${tag}@${digest}\n`;
  const replace = async (text: string): Promise<string> => {
    cli().unitFile('db.container', text);
    const started = await cli().musterctl('start', '--no-block', '--replace', 'db.container');
    expect(started).toMatchObject({ status: 0 });
    return (await cli().musterctl('cat', 'db.service')).out;
  };
  await replace(container + pin);
  expect(await replace(`${container}Environment=A=1\n`)).toMatch(/A=1[^]*PinnedImage=/);
  expect(await replace(container.replace(':1', ':2'))).toMatch(/^(?![^]*PinnedImage=)[^]*web:2/);
});

test('without a digest, the tag is deployed', async () => {
  isRegistryUp = false;
  expect(await apply('--yes', 'units')).toMatchObject({
    status: 0,
    err: expect.stringContaining('was not pinned'),
  });
  expect(await countPinnedFiles()).toBe(0);
});

test.each([true, false])('--plan takes a plan that has the pins: %s', async (hasPins) => {
  isRegistryUp = hasPins;
  const id = await planId();
  isRegistryUp = true;
  expect(await apply('--plan', 'f'.repeat(id.length), 'units')).toMatchObject({ status: 1 });
  expect(await apply('--plan', id, 'units')).toMatchObject({ status: 0 });
  expect(await countPinnedFiles()).toBe(2);
});

test('nothing is pinned until the upgrade is finished', async () => {
  const view = await cli().cluster.units.cluster();
  const { clusterId } = view.snapshot();
  cli().cluster.store.put('/muster/cluster', encodeClusterIdRecord(clusterId, 1));
  await view.refresh(5000);
  expect(await apply('--yes', 'units')).toMatchObject({ status: 0, err: '' });
  expect([await countPinnedFiles(), queries]).toEqual([0, 0]);
});

test('lint warns of a moving tag only outside of a project', async () => {
  writeFiles(`${cli().dir}/units`, { 'a.container': container.replace(':1', ':latest') });
  const warning = 'may be another image';
  expect((await cli().musterctl('lint', 'units')).out).not.toContain(warning);
  expect((await cli().musterctl('lint', 'units/a.container')).out).toContain(warning);
});
