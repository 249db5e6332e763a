import type { ClusterProblemsBody } from '@muster/protocol/bodies';
import { createKeyBuilder } from '../../../registry/src/records/keys.ts';
import { encodeBundleReplicas, encodeBundle } from '../../../registry/src/records/bundle-codec.ts';
import { until } from '../../../registry/src/testing/fixture.ts';
import { idOf, MadeUpCluster } from '../testing/made-up-cluster.ts';

const keys = createKeyBuilder('/muster');
const [shop, unused] = ['1'.repeat(64), '2'.repeat(64)];
const fleet = `Files=dist:/opt/shop\n\n[X-Files]\nTree=sha256:${shop}:/opt/shop`;
const longAgo = Date.now() - 3_600_000;
let made: MadeUpCluster;

beforeEach(async () => {
  made = await MadeUpCluster.open(4, 0);
  const { store } = made.api.cluster;
  store.put(keys.keepers, encodeBundleReplicas({ machines: [0, 1, 2].map(idOf).sort() }, 'nonce'));
  const bundle = { bytes: 1000, files: 2, isSafe: true, downloads: [] };
  for (const digest of [shop, unused]) store.put(keys.tree(digest), encodeBundle(bundle, 'nonce'));
});
afterEach(() => made.api.close());

function deploy(at: number, holders: readonly number[]): void {
  for (const name of ['web@1.service', 'web@2.service']) made.addUnit(name, 3, { fleet, at });
  for (const holder of holders) made.api.cluster.store.put(keys.copy(idOf(holder), shop), '{}');
}

async function problems(): Promise<ClusterProblemsBody['causes']> {
  const path = `/v1/causes?afterRevision=${made.api.cluster.store.revision}`;
  return JSON.parse((await made.api.request('GET', path)).text).causes;
}

test('a replica that lacks a bundle is a problem only when it has had time to fetch it', async () => {
  deploy(Date.now(), [0, 1]);
  expect(await problems()).toEqual([]);
  deploy(longAgo, [3]);
  expect(await problems()).toMatchObject([
    {
      code: 'files-few-copies',
      title: '1 upload has too few replicas',
      why: `${idOf(2)} has not yet fetched web@.service:/opt/shop`,
      machines: [idOf(2)],
    },
  ]);
  deploy(longAgo, [2]);
  expect(await problems()).toEqual([]);
});

test('the problem begins although no record changes', async () => {
  deploy(Date.now() - 59_000, [0, 1]);
  await until('the cause', async () => (await problems()).length === 1);
});

test('a bundle replica that is full or absent gets no time', async () => {
  deploy(Date.now(), [0]);
  made.setMachine(1, { lacksRoomForTrees: true, at: longAgo });
  await made.cutPower(2);
  const [problem] = await problems();
  expect(problem?.why.split('\n').sort()).toEqual(
    [
      `${idOf(1)} has no room for web@.service:/opt/shop`,
      `${idOf(2)} is down, and stores web@.service:/opt/shop`,
    ].sort(),
  );
});

test.each([[[0, 1]], [[]]])(
  'a replica that reboots as planned is no problem, if %j have the bundle',
  async (holders) => {
    deploy(longAgo, holders);
    made.reboot(2, 'rebooting');
    await made.cutPower(2);
    expect(await problems()).toEqual([]);
    made.reboot(2, 'rebooting', 'it is not back');
    expect(await problems()).toHaveLength(2);
    made.setMachine(2);
    made.reboot(2, 'checking');
    expect(await problems()).toEqual([]);
  },
);

test('a bundle without a copy is lost, and the problem names its units', async () => {
  deploy(longAgo, []);
  expect(await problems()).toMatchObject([
    {
      code: 'files-lost',
      title: 'No machine has the files of web@.service',
      why: 'missing: web@.service:/opt/shop\ncannot start again: web@1.service, web@2.service',
      remedy: expect.stringMatching(/^Send the same files again: musterctl apply/),
      units: ['web@1.service', 'web@2.service'],
    },
  ]);
  await made.cutPower(1);
  expect((await problems())[0]?.remedy).toContain(`Bring back ${idOf(1)}.`);
  deploy(longAgo, [3]);
  expect(await problems()).toMatchObject([{ code: 'files-few-copies' }]);
});
