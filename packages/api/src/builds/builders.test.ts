import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import { destroyAbandonedBuilders } from '@muster/control/builds/abandoned-builders';
import { makeManifest } from '@muster/core/files/manifest';
import { buildSelection } from '@muster/core/files/selection';
import { builderUnitText } from '@muster/core/projects/builder-unit';
import { gzipFileStream } from '@muster/files/stream/pack';
import type { BuilderRequest } from '@muster/protocol/bodies';
import { silentLog } from '../../../registry/src/fake-registry.ts';
import { realClock } from '../../../registry/src/store/real-clock.ts';
import { firstId, TrustedCluster } from '../testing/trusted-cluster.ts';

const otherId = 'b'.repeat(32);
const request: BuilderRequest = {
  id: '00000001',
  machine: otherId,
  memoryBytes: 2 ** 28,
  files: [],
};
const name = 'build_shop_00000001.service';
const forbidden = { code: 'forbidden' };
let cluster: TrustedCluster;
let ci: ApiClient;

const mounting = (...paths: string[]) => ({
  files: paths.map((destination) => ({ digest: 'c'.repeat(64), destination })),
});

async function load(changes: Partial<BuilderRequest> = {}): Promise<void> {
  await ci.loadBuilder('shop', { ...request, ...changes });
  await cluster.bundleReplicas.seen();
}

beforeEach(async () => {
  cluster = await TrustedCluster.open();
  cluster.placed.addMachine(otherId, '127.0.0.2', { metadata: { team: 'shop' } });
  await cluster.confine('shop');
  await cluster.root.setLimits('shop', {
    machines: ['team=shop'],
    denyAddresses: ['192.0.2.0/24'],
  });
  ci = cluster.client(await cluster.enrol('deployer', 'ci'));
});
afterEach(() => cluster.close());

test("a deployer's builder gets the limits and the variables of its project", async () => {
  expect(await ci.buildLimits('shop')).toEqual({
    machines: [otherId],
    memoryBytes: 1024 ** 3,
    cache: expect.stringMatching(/^shop_\d+$/),
  });
  await load({ hiddenVariables: ['PASSWORD'] });
  expect((await ci.unit(name))?.file?.split('\n')).toEqual(
    expect.arrayContaining([
      'Slice=confined-shop.slice',
      'CPUQuota=100%',
      'IPAddressDeny=192.0.2.0/24',
      'EnvironmentFile=/run/credstore/shop-env',
      'UnsetEnvironment=MUSTER_PODMAN_ENV PASSWORD',
    ]),
  );
  await expect(ci.writeUnits([{ name, desiredState: 'launched' }])).rejects.toMatchObject(
    forbidden,
  );
  expect((await ci.destroyUnits([name])).units).toMatchObject([{ result: 'destroyed' }]);
});

test("a deployer's builder shares its cache and user with neither admins nor earlier owners", () => {
  const settings = {
    ...request,
    project: 'shop',
    machine: { id: firstId },
    files: [],
    hiddenVariables: null,
  };
  const limits = {
    project: 'shop',
    memoryBytes: 1,
    milliCpus: 1,
    units: 1,
    ports: [],
    hosts: [],
    machines: [],
    denyAddresses: [],
    origin: { by: 'kim', at: 0 },
    modRevision: 1,
  };
  const lines = [undefined, { ...limits, createdAt: 1 }, { ...limits, createdAt: 2 }].flatMap(
    (each) => builderUnitText(settings, each).match(/^(?:User|CacheDirectory)=.*/gm),
  );
  expect(new Set(lines).size).toBe(6);
});

test('a preview builds before its first apply, and its deployer cannot build for production', async () => {
  const quota = {
    memoryBytes: 2 ** 29,
    milliCpus: 500,
    units: 5,
    ports: [{ first: 9100, last: 9199 }],
  };
  await cluster.root.setLimits('previews-shop', { ...quota, previews: true, hosts: ['shop.test'] });
  const endpoint = `unix:${cluster.first.socket}`;
  const previews = createApiClient({ endpoint, asDeployer: 'previews-shop' });

  expect(await previews.buildLimits('pr7-shop')).toMatchObject({ memoryBytes: 2 ** 29 });
  await previews.loadBuilder('pr7-shop', request);
  await load();
  const own = await previews.unit('build_pr7-shop_00000001.service');
  expect(own?.file).toContain('\nCacheDirectory=muster-build/pr7-shop_0\n');
  await expect(previews.loadBuilder('shop', request)).rejects.toMatchObject(forbidden);
  await expect(previews.runPlace(name)).rejects.toMatchObject(forbidden);
});

test('a request beyond the limits is refused', async () => {
  const cases: [Partial<BuilderRequest>, string][] = [
    [{ machine: firstId }, 'do not allow it'],
    [{ memoryBytes: 2 * 1024 ** 3 }, 'the quota of shop is 1G'],
    [mounting('/etc/tool'), 'below /srv'],
    [mounting('/srv/../etc'), 'below /srv'],
    [mounting('/srv/a\n[Service]\nUser=root'), 'below /srv'],
    [mounting('/srv/a', '/srv/a/b'), 'lies in the destination'],
    [mounting('/srv/a', '/srv/a'), 'lies in the destination'],
    [{ hiddenVariables: ['A\nUser=root'] }, 'not the name of a variable'],
  ];
  for (const [changes, text] of cases) await expect(load(changes)).rejects.toThrow(text);
  expect(await cluster.root.units()).toEqual([]);

  for (const digit of '23456789') await load({ id: digit.repeat(8) });
  await expect(load()).rejects.toThrow('8 builds of shop');
});

test.each(['shop', 'pr7-shop'])(
  "an admin's builder of %s is closed to the deployer",
  async (project) => {
    const settings = {
      ...request,
      project,
      machine: { id: firstId },
      files: [],
      hiddenVariables: [],
    };
    const unit = {
      name: name.replace('shop', project),
      file: builderUnitText(settings),
      desiredState: 'loaded',
    } as const;
    await expect(ci.writeUnits([unit])).rejects.toMatchObject(forbidden);
    await cluster.root.writeUnits([unit]);
    await cluster.bundleReplicas.seen();

    const place = { unit: unit.name, machine: firstId, hostname: 'm1', bootId: '' };
    await expect(ci.connectRun(place, new AbortController().signal)).rejects.toThrow(
      'not in project shop',
    );
    await expect(ci.unit(unit.name)).rejects.toMatchObject(forbidden);
    await expect(ci.destroyUnits([unit.name])).rejects.toMatchObject(forbidden);
  },
);

test('an output is found before it is applied, but only by its own project', async () => {
  await cluster.bundleReplicas.pick(firstId);
  await cluster.confine('bank');
  const manifest = makeManifest([{ type: 'folder', path: '' }]);
  const files = {
    selection: buildSelection(manifest, () => false),
    chunks: gzipFileStream([], () => []),
  };
  const key = 'd'.repeat(64);
  await ci.putBundle(manifest, files, { downloads: [`bank:${key}`] });
  await cluster.bundleReplicas.seen();

  const bank = createApiClient({ endpoint: `unix:${cluster.first.socket}`, asDeployer: 'bank' });
  expect((await ci.bundles()).trees).toMatchObject([{ downloads: [key] }]);
  expect((await cluster.root.bundles()).trees).toMatchObject([{ downloads: [`shop:${key}`] }]);
  expect((await bank.bundles()).trees).toEqual([]);
  await expect(bank.bundleManifest(manifest.digest)).rejects.toMatchObject(forbidden);
});

test('an abandoned builder is no problem, and is destroyed sooner once it is loaded', async () => {
  const { placed } = cluster;
  await load();
  await load({ id: '00000002' });
  placed.report(await placed.assign(name, otherId));
  await cluster.bundleReplicas.seen();
  expect(JSON.stringify(await cluster.root.problems())).not.toContain('build_');

  let now = 0;
  const lastSeen = new Map<string, number>();
  const stop = new AbortController();
  const sleep = async (ms: number): Promise<void> => {
    await cluster.bundleReplicas.seen();
    now += ms;
    for (const unit of await cluster.root.units()) lastSeen.set(unit.name, now / 60_000);
    if (now > 15 * 60_000) stop.abort();
  };
  const clock = { ...realClock(), monotonic: () => now, sleep };
  const context = { units: placed.units, clock, log: silentLog() };
  await destroyAbandonedBuilders(context, await placed.units.cluster(), stop.signal);
  expect([...lastSeen.values()].map(Math.round)).toEqual([1, 11]);
});
