import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import { MadeUpCluster } from '../../../../api/src/testing/made-up-cluster.ts';
import { buildCluster } from './cluster.ts';
import type { Cluster, ClusterResponses } from './cluster.ts';
import { instanceOrder, projectHealth } from './project.ts';
import { operationsInProgress } from './under-way.ts';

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

async function read(more: Partial<ClusterResponses> = {}): Promise<Cluster> {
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
      problems: await client.problems(),
      projects: [],
      failedChanges: [],
      drains: [],
      ...more,
    },
    new Map(),
  );
}

const statusesIn = ({ units }: Cluster): object =>
  Object.fromEntries([...units].map(([name, { status }]) => [name, status]));

test('a project lists its database before the backup, and counts no timer', async () => {
  for (const name of ['db-backup.service', 'db-backup.timer']) made.addUnit(name, 1);
  for (const name of ['db.service', 'db-backup.service', 'db-backup.timer'])
    made.setProject(name, 'shop');
  for (const name of ['db.service', 'db-backup.service']) made.fail(name, 1);
  const project = { project: 'shop', state: 'done' } as Parameters<typeof projectHealth>[1];
  const { copies, instances } = projectHealth(await read(), project, []);
  expect(copies.toSorted(instanceOrder)[0]?.unit).toBe('db.service');
  expect(instances).toBe('0 of 2 instances up');
});

test('a copy has the status of its condition', async () => {
  const dead = { activeState: 'inactive', subState: 'dead' };
  made.report('db.service', dead);
  made.report('web@1.service', { ...dead, result: 'skipped' });
  made.report('web@2.service', { activeState: 'reloading', subState: 'reload' });
  made.report('web@3.service', {
    activeState: 'activating',
    subState: 'auto-restart',
    result: 'exit-code',
  });
  const cluster = await read();
  const webs = { 'web@1.service': 'idle', 'web@2.service': 'up', 'web@3.service': 'failed' };
  expect(statusesIn(cluster)).toEqual({ ...webs, 'db.service': 'ended' });
});

test('a new unit is pending only if no machine can take it', async () => {
  const gpu = `${file}[X-Fleet]\nMachineMetadata=gpu=yes\n`;
  await client.writeUnits([
    { name: 'new.service', file, desiredState: 'launched' },
    { name: 'gpu.service', file: gpu, desiredState: 'launched' },
  ]);
  expect(statusesIn(await read())).toMatchObject({
    'new.service': 'changing',
    'gpu.service': 'pending',
  });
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
    synced: null,
  };
  const going = await read({
    summary: { ...summary, rebalance },
    projects: [{ ...project, state: 'rolling' }],
  });
  expect(operationsInProgress(going).map(({ title }) => title)).toEqual([
    'Rebalance',
    'Rollout of shop, revision 3',
  ]);
  const stuck: Partial<ClusterResponses> = {
    summary: { ...summary, rebalance: { ...rebalance, end: { type: 'failed', reason: 'web@1' } } },
    projects: [{ ...project, state: 'stuck' }],
  };
  expect(operationsInProgress(await read(stuck))).toEqual([]);
});

test('a rolling update that has failed is not in progress', async () => {
  const rolling = [{ group: 'web@.service', waiting: 3, of: 3, why: null }];
  const summary = { ...(await client.cluster()), rolling };
  expect(operationsInProgress(await read({ summary }))).toHaveLength(1);
  const failure = { name: 'web@.service', unit: 'web@1.service', reason: 'exit 1', next: null };
  expect(operationsInProgress(await read({ summary, failedChanges: [failure] }))).toEqual([]);
});

test('an unhealthy copy has a status of its own, and one that waits for its check says so', async () => {
  const fault = { code: 'status', question: 'GET /up', answer: '500' };
  made.report('web@1.service', { check: { status: 'failing', hasPassed: true, fault } });
  made.report('web@2.service', { check: { status: 'pending', hasPassed: false, fault } });
  expect((await read()).copies.filter(({ status }) => status !== 'up')).toMatchObject([
    { status: 'unhealthy', reason: 'unhealthy: GET /up: 500' },
    { status: 'changing', reason: 'waits for its check: GET /up: 500' },
  ]);
});

test('a soak is in progress, with its packages, although no machine waits', async () => {
  const times = { soakEndsAt: null, othersFollowAt: null, failure: null };
  const canary = { machine: 'm', packages: { libc6: '2' }, notExercised: ['db.service'], ...times };
  const settings = { group: 'default', install: 'all', soakMs: 1, frozenAt: 1 } as const;
  const packageRollouts = [{ ...settings, stage: 'soaking' as const, pending: ['m'], canary }];
  const updates = { ...(await client.updates()), packageRollouts };
  expect(operationsInProgress(await read({ updates }))[0]?.steps).toEqual([
    { subject: 'm', state: 'soaking', why: expect.stringMatching(/^libc6 2.*db\.service$/) },
  ]);
});
