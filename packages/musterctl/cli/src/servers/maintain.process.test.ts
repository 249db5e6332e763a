import type { EtcdMaintenanceDecision } from '@muster/core/status/maintenance-turn';
import { ApiFixture } from '../../../../api/src/testing/fixture.ts';
import { useCliCluster } from '../testing/cli-cluster.ts';
import type { Ended } from '../testing/cli-cluster.ts';

const cli = useCliCluster();
const m1 = { machine: 'm1', work: 'restart' } as const;
const m2 = { machine: 'm2', work: 'defragment' } as const;
let api: ApiFixture;
afterEach(() => api.close());

/** Runs the verb against a musterd that gives these answers to its POSTs and GETs. */
async function maintain(
  posts: EtcdMaintenanceDecision[] | null,
  gets: EtcdMaintenanceDecision[] = [],
): Promise<Ended> {
  const from = (plans: EtcdMaintenanceDecision[]) => (): Promise<EtcdMaintenanceDecision> =>
    Promise.resolve(plans.shift() ?? { type: 'rest' });
  const maintenance = posts === null ? undefined : { confirm: from(posts), plan: from(gets) };
  api = await ApiFixture.open({ maintenance });
  const env = { MUSTER_ENDPOINT: `unix:${api.socketPath}` };
  return cli().run('musterctl', ['servers', 'maintain'], env);
}

test('it confirms one turn after the other', async () => {
  const ended = await maintain(
    [
      { type: 'give', ...m1 },
      { type: 'give', ...m2 },
    ],
    [
      { type: 'busy', ...m1 },
      { type: 'unconfirmed', ...m2, why: 'a pause' },
    ],
  );
  const out = 'Restarting etcd on m1.\nDefragmenting etcd on m2.\nNo more maintenance is due.\n';
  expect(ended).toMatchObject({ status: 0, out, err: '' });
});

test('it says when nothing is due', async () => {
  expect(await maintain([])).toMatchObject({ status: 0, out: 'No maintenance is due.\n' });
});

test.each<[string, EtcdMaintenanceDecision[] | null, EtcdMaintenanceDecision[]]>([
  [
    'm1 has failed: it hung',
    [{ type: 'give', ...m1 }],
    [{ type: 'failed', ...m1, why: 'it hung' }],
  ],
  ['maintained now: m3 is down', [{ type: 'blocked', ...m1, why: 'm3 is down' }], []],
  ['use etcdctl for your own', null, []],
])('it fails with "%s"', async (message, posts, gets) => {
  const err = expect.stringContaining(message);
  expect(await maintain(posts, gets)).toMatchObject({ status: 1, err });
});
