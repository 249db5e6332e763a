import type { SurveyedServer } from '@muster/core/recovery/servers';
import { ApiFixture, here } from '../../../../api/src/testing/fixture.ts';
import { healthOf, seenServer, silentMember } from '../../../../core/src/testing/servers.ts';
import { useCliCluster } from '../testing/cli-cluster.ts';
import type { Ended } from '../testing/cli-cluster.ts';

const cli = useCliCluster();
const dead = (n: number): SurveyedServer => seenServer(n, silentMember, { health: null });
let api: ApiFixture;

async function serve(servers: SurveyedServer[], isManaged = true): Promise<void> {
  const look = () => Promise.resolve({ servers });
  api = await ApiFixture.open({ servers: { isManaged, look, recent: look } });
  api.cluster.store.put('/muster/leader', JSON.stringify({ machine: here, apiUrl: null }));
}
afterEach(() => api.close());

const musterctl = (...args: string[]): Promise<Ended> =>
  cli().run('musterctl', args, { MUSTER_ENDPOINT: `unix:${api.socketPath}` });

test('servers shows a row for each, and status the same last line', async () => {
  const times = {
    certificateExpiresAt: Date.now() + 301.5 * 86_400_000,
    backup: { savedAt: Date.now() - 2.5 * 3_600_000 },
    fullBackupAt: Date.now() - 3.5 * 86_400_000,
  };
  const servers = [
    seenServer(1, {}, { health: healthOf(1, times) }),
    seenServer(2, {}, { health: null }),
    dead(3),
    seenServer(
      4,
      { isLearner: true, hasLeader: false },
      {
        health: healthOf(4, { certificateExpiresAt: 1, backup: { savedAt: 1, problem: 'full' } }),
      },
    ),
  ];
  await serve(servers);
  const ended = await musterctl('servers');
  expect(ended).toMatchObject({ status: 0, err: '' });
  expect(ended.out.trimEnd().split('\n')).toEqual([
    'SERVER  ADDRESS   VOTE  ETCD     MUSTER  DATABASE  FREE  CERTIFICATE  BACKUP   FULL BACKUP',
    'm1      10.0.0.1  yes   3.5.30   0.8.0   12M/2G    31G   301d         2h       3d',
    'm2      10.0.0.2  yes   3.5.30   -       12M       -     -            -        -',
    'm3      10.0.0.3  yes   down     -       -         -     -            -        -',
    'm4      10.0.0.4  no    cut off  0.8.0   12M/2G    31G   expired      failing  -',
    '3 servers vote, 2 answer, no more may fail.',
  ]);
  expect(JSON.parse((await musterctl('servers', '-o', 'json')).out)).toEqual(servers);
  expect((await musterctl('status')).out).toContain(
    `  Leader: host-aa (${here})\n  3 servers vote, 2 answer, no more may fail.\n`,
  );
});

test('a forgotten server says so, and offers no recovery', async () => {
  await serve([dead(1), { ...dead(2), refusesThisServer: true }, dead(3)]);
  api.cluster.store.outage(true);
  for (const verb of ['status', 'servers']) {
    const { out, err } = await musterctl(verb);
    expect(out + err).toMatch(/no longer part of the cluster\n {2}m2 answers that it was removed/);
    expect(out + err).not.toMatch(/recover|majority/);
  }
});

test('after a boot without a majority, status fails, and servers names the way out', async () => {
  await serve([seenServer(1, { hasLeader: false, databaseBytes: null }), dead(2), dead(3)]);
  api.cluster.store.outage(true);
  expect(await musterctl('status')).toMatchObject({
    status: 3,
    err: expect.stringMatching(
      /^Nothing can be changed.*answer: m2, m3\..*keep running.*loses nothing.*loses changes.*musterctl recover\nerror: 3 servers vote, 1 answers, etcd has no majority; "musterctl servers" shows which are down\n$/s,
    ),
  });
  expect(await musterctl('servers')).toMatchObject({
    status: 0,
    out: expect.stringMatching(
      /1 answers, etcd has no majority\.\nBring back .*\n.* large packets.*\n.* loses .*musterctl recover\n$/,
    ),
  });
});

test('an only server that has lost its address is told to set it, not to recover', async () => {
  await serve([{ ...dead(1), health: healthOf(1, { member: null, lacksAddress: true }) }]);
  expect((await musterctl('servers')).out).toMatch(
    /10\.0\.0\.1 \(lost\).*musterctl set-address\n$/s,
  );
});

test('an only server whose etcd has crashed is told to read its log, not to recover', async () => {
  await serve([{ ...dead(1), health: healthOf(1, { member: null }) }]);
  for (const verb of ['servers', 'status']) {
    const { out } = await musterctl(verb);
    expect(out).toContain('journalctl -u muster-etcd');
    expect(out).not.toContain('musterctl recover');
  }
});

test("an operator's etcd has none of muster's columns", async () => {
  await serve([seenServer(1, {}, { machine: null, health: null })], false);
  expect((await musterctl('servers')).out.split('\n')).toEqual([
    'SERVER  ADDRESS   VOTE  ETCD    DATABASE',
    'm1      10.0.0.1  yes   3.5.30  12M',
    '1 server votes, 1 answers, none may fail.',
    '',
  ]);
});
