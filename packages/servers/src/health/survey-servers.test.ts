import type { ServerHealth } from '@muster/core/recovery/server-health';
import type { PolledEtcdMember } from '@muster/registry/members/member-survey';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { healthOf, seenServer, silentMember } from '../../../core/src/testing/servers.ts';
import { RosterStore } from '../../../registry/src/members/roster.ts';
import { resetStaleServerReadiness } from '../members/plan-members.ts';
import { surveyExternalEtcd, surveyManagedServers } from './survey-servers.ts';
import type { ServerSurveySources } from './survey-servers.ts';

let memory: MemoryStore;
let roster: RosterStore;
let members: PolledEtcdMember[];
let sources: ServerSurveySources;

function member(n: number, more: Partial<PolledEtcdMember> = {}): PolledEtcdMember {
  const figures = { version: '3.5.30', databaseBytes: 12 << 20, hasQuotaAlarm: false };
  const states = { isLearner: false, hasStarted: true, answers: true, hasLeader: true };
  return { id: `e${n}`, name: `etcd-${n}`, host: `10.0.0.${n}`, ...figures, ...states, ...more };
}

const store = (health: ServerHealth): void =>
  memory.put(`/muster/roster/health/${health.machine}`, JSON.stringify(health));

/** Each row has the name, whether the member answers, and where the report is from. */
async function rows(more: Partial<ServerSurveySources> = {}): Promise<string[]> {
  const { servers } = await surveyManagedServers({ ...sources, ...more });
  return servers.map(({ name, member: seen, health, busy = '' }) =>
    `${name} ${seen?.answers} ${health?.version} ${busy}`.trim(),
  );
}

beforeEach(async () => {
  memory = new MemoryStore();
  roster = new RosterStore(memory.connect('m1'), '/muster');
  const servers = [3, 1, 2].map((n) => {
    const { machine, hostname, address } = healthOf(n);
    return { machine, hostname, address, isReady: true, isEndpoint: true, lostMember: null };
  });
  await roster.writeServers(await roster.read(), servers);
  for (const n of [1, 2]) store(healthOf(n, { version: 'stored' }));
  members = [member(1), member(2), member(3)];
  sources = {
    admin: { roster, survey: { ask: async () => members } },
    knownVoters: () => ['10.0.0.1', '10.0.0.2', '10.0.0.3'],
    own: () => healthOf(1, { version: 'own' }),
    direct: {
      reports: async (addresses) =>
        new Map(
          addresses.map((address) => [
            address,
            address === '10.0.0.2' ? { health: healthOf(2, { version: 'asked' }) } : null,
          ]),
        ),
      fetchEtcdVersion: async (address) => (address === '10.0.0.1' ? '3.5.30' : null),
    },
  };
});

test('servers are joined with their members and reports, and one may have no report', async () => {
  expect(await rows()).toEqual(['m1 true own', 'm2 true stored', 'm3 true undefined']);
  expect((await surveyManagedServers(sources)).servers[2]).toEqual(
    seenServer(3, {}, { health: null }),
  );
});

test('a forgotten server learns which server refuses it', async () => {
  members = [1, 2, 3].map((n) => member(n, silentMember));
  const direct = {
    reports: async () => new Map([['10.0.0.2', { health: null, isCallerRevoked: true }]]),
    fetchEtcdVersion: async () => null,
  };
  const { servers } = await surveyManagedServers({ ...sources, direct });
  expect(servers.filter((each) => each.refusesThisServer)).toMatchObject([{ address: '10.0.0.2' }]);
});

test('a dead server that is removed while the survey waits for it is not listed', async () => {
  const ask = async (): Promise<PolledEtcdMember[]> => {
    const before = await roster.read();
    const staying = before.servers.filter(({ hostname }) => hostname !== 'm3');
    if (staying.length === before.servers.length) return [member(1), member(2)];
    await roster.writeServers(before, staying);
    return [member(1), member(2), member(3, silentMember)];
  };
  expect(await rows({ admin: { roster, survey: { ask } } })).toEqual([
    'm1 true own',
    'm2 true stored',
  ]);
});

test('under the quota alarm the stored reports may be old, so the machines are asked', async () => {
  members = members.map((each) => ({ ...each, hasQuotaAlarm: true }));
  expect(await rows()).toEqual(['m1 true own', 'm2 true asked', 'm3 true undefined']);
});

test('without a majority the last roster names the servers, but its reports are not shown', async () => {
  await roster.read();
  memory.outage(true);
  members = [member(1, { hasLeader: false }), member(2, silentMember), member(3, silentMember)];
  expect(await rows()).toEqual(['m1 true own', 'm2 false asked', 'm3 false undefined']);
  expect(await rows({ direct: null, own: () => null })).toEqual([
    'm1 true undefined',
    'm2 false undefined',
    'm3 false undefined',
  ]);
});

test('after a boot without a majority the stored addresses count, and an etcd that waits answers', async () => {
  memory.outage(true);
  members = [];
  const admin = { ...sources.admin, roster: new RosterStore(memory.connect('m1'), '/muster') };
  expect(await rows({ admin })).toEqual([
    '10.0.0.3 false undefined',
    'm1 true own',
    'm2 false asked',
  ]);
});

test('a member that has never run joins, and one that is taken out leaves', async () => {
  await roster.beginDeparture(healthOf(2).machine, 'remove');
  members = [member(1), member(2), member(3, { ...silentMember, hasStarted: false })];
  expect(await rows()).toEqual([
    'm1 true own',
    'm2 true stored leaving',
    'm3 false undefined joining',
  ]);
});

test('a dead server without a member does not count as joining under a new leader', async () => {
  await roster.changeServers(({ servers }) => resetStaleServerReadiness(servers, []));
  members = [member(1), member(2)];
  expect(await rows()).toContain('m3 undefined undefined');
});

test("of an operator's etcd only the members are listed, and no answer is no empty list", async () => {
  expect((await surveyExternalEtcd(sources.admin)).servers[0]).toEqual(
    seenServer(1, {}, { machine: null, name: 'etcd-1', health: null }),
  );
  members = [];
  await expect(surveyExternalEtcd(sources.admin)).rejects.toThrow('no member of etcd answers');
});
