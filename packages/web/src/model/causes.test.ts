import { createApiClient } from '@muster/client';
import type { ApiClient } from '@muster/client';
import { idOf, MadeUpCluster } from '../testing/made-up-cluster.ts';
import { causesOf } from './causes.ts';
import { buildCluster } from './cluster.ts';
import type { Answers, Cluster } from './cluster.ts';
import { workUnderWay } from './under-way.ts';

/* The answers come from the real API, because some causes are told by the scheduler's words. */

const origin = { by: 'root@ams-01' };
const file = '[Service]\nExecStart=/bin/true\n';
let made: MadeUpCluster;
let client: ApiClient;

beforeEach(async () => {
  made = await MadeUpCluster.open(3, 0);
  client = createApiClient({ endpoint: made.endpoint });
  made.addUnit('db.service', 1, { isPinned: true });
  for (const instance of [1, 2, 3]) made.addUnit(`web@${instance}.service`, instance - 1);
});
afterEach(() => made.api.close());

async function read(more: Partial<Answers> = {}): Promise<Cluster> {
  const lists = {
    ...(await client.statesAfter(0)),
    units: await client.units(),
    machines: await client.machines(),
  };
  return buildCluster(
    {
      ...lists,
      summary: await client.cluster(),
      updates: await client.updates(),
      projects: [],
      drains: [],
      ...more,
    },
    new Map(),
  );
}

const titles = async (more?: Partial<Answers>): Promise<string[]> =>
  causesOf(await read(more)).map(({ title }) => title);

test('units that wait for an absent machine are in its card, and then in that of the brake', async () => {
  await made.cutPower(1);
  const why = 'no other machine can take db.service\nwaiting for another machine: web@2.service';
  expect(causesOf(await read())).toMatchObject([{ title: `${idOf(1)} is absent`, why }]);
  await made.api.cluster.brake({
    isOn: true,
    machines: [idOf(1)],
    reason: 'many are absent',
    at: 1,
  });
  expect(await titles()).toEqual(['The brake has stopped failover']);
});

test('a machine that reboots is no cause until its update has a problem', async () => {
  made.reboot(1, 'rebooting');
  await made.cutPower(1);
  expect(await titles()).toEqual([]);
  made.reboot(1, 'rebooting', 'it is not back');
  expect(await titles()).toEqual([`The update has stopped at ${idOf(1)}`]);
});

test('a new unit is a cause only if no machine can take it', async () => {
  await client.writeUnits([
    { name: 'new.service', file, desiredState: 'launched' },
    {
      name: 'gpu.service',
      file: `${file}[X-Fleet]\nMachineMetadata=gpu=yes\n`,
      desiredState: 'launched',
    },
  ]);
  expect(await titles()).toEqual(['gpu.service has no machine']);
});

test('instances that fail differently have a card each; a skipped unit has none', async () => {
  made.fail('web@1.service', 1);
  made.fail('web@2.service', 203);
  made.report('web@3.service', { flapping: 7 });
  made.report('db.service', { activeState: 'inactive', subState: 'dead', result: 'skipped' });
  expect(causesOf(await read()).map(({ why }) => why)).toEqual([
    '1/FAILURE: its program ended with an error',
    '203/EXEC: its program cannot be run',
    'flapping, 7 restarts in 10 min',
  ]);
});

test('a missing leader and a record that cannot be read are causes', async () => {
  made.api.cluster.store.put('/muster/leader', '{');
  expect(await titles()).toEqual(['There is no leader', '1 record in etcd cannot be read']);
});

test('a rebalance and a rollout are under way until they fail or are stuck', async () => {
  const summary = await client.cluster();
  const rebalance = { origin, limit: null, atOnce: 1, moved: 2, moves: [], end: null };
  const project = {
    project: 'shop',
    number: 3,
    origin,
    subject: null,
    restores: null,
    why: 'web@1',
    since: 1,
  };
  const going = await read({
    summary: { ...summary, rebalance },
    projects: [{ ...project, state: 'rolling' }],
  });
  expect(workUnderWay(going).map(({ title }) => title)).toEqual([
    'Rebalance',
    'Rollout of shop, revision 3',
  ]);
  expect(causesOf(going)).toEqual([]);
  const stuck: Partial<Answers> = {
    summary: { ...summary, rebalance: { ...rebalance, end: { type: 'failed', reason: 'web@1' } } },
    projects: [{ ...project, state: 'stuck' }],
  };
  expect(await titles(stuck)).toEqual([
    'The rebalance has failed',
    'The rollout of shop is stuck at revision 3',
  ]);
  expect(workUnderWay(await read(stuck))).toEqual([]);
});
