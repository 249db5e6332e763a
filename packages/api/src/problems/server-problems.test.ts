import { packetSizeHint } from '@muster/core/text/packet-size';
import { findDownServers } from '@muster/control/problems/server-problems';
import type { DataOperation } from '@muster/core/model/data-operation';
import { recordVersion } from '@muster/core/model/releases';
import type { ServerHealth } from '@muster/core/recovery/server-health';
import type { SurveyedServer } from '@muster/core/recovery/servers';
import { hashUnitFile, parseUnitFile } from '@muster/core/unit-file/parser';
import type { ClusterProblemsBody } from '@muster/protocol/bodies';
import {
  healthOf,
  mebi,
  seenServer,
  silentMember,
  wellMember,
} from '../../../core/src/testing/servers.ts';
import { encodeUnit } from '../../../registry/src/records/codec.ts';
import { encodeDataOperation } from '../../../registry/src/records/data-operation-codec.ts';
import { createKeyBuilder } from '../../../registry/src/records/keys.ts';
import { encodeMaintenance } from '../../../registry/src/records/maintenance-codec.ts';
import { ApiFixture, here } from '../testing/fixture.ts';

const third = healthOf(3).machine;
const dead = seenServer(3, silentMember, { health: null });
const day = 86_400_000;
let api: ApiFixture;
let servers: SurveyedServer[];
let limits: number[];

beforeEach(async () => {
  limits = [];
  const look = () => Promise.resolve({ servers });
  const recent = (limitMs: number) => {
    limits.push(limitMs);
    return look();
  };
  api = await ApiFixture.open({ servers: { isManaged: true, look, recent } });
  api.cluster.store.put(
    '/muster/leader',
    JSON.stringify({ machine: here, apiUrl: null, recordVersion }),
  );
});
afterEach(() => api.close());

/**
 * Reads the problems while two servers are well. The fixture checks the answer against its schema.
 */
async function beside(server: SurveyedServer): Promise<ClusterProblemsBody> {
  servers = [seenServer(1), seenServer(2), server];
  const path = `/v1/causes?afterRevision=${api.cluster.store.revision}`;
  return JSON.parse((await api.request('GET', path)).text);
}

const reporting = (more: Partial<ServerHealth>): SurveyedServer =>
  seenServer(3, {}, { health: healthOf(3, more) });

test('a dead server is a problem until it is back, although no record changes', async () => {
  expect(await beside(dead)).toMatchObject({
    votes: { voters: 3, answering: 2, hasLeader: true },
    causes: [
      {
        code: 'server-down',
        title: 'The server m3 is down',
        why: 'Its etcd at 10.0.0.3 does not answer.\n3 servers vote, 2 answer, no more may fail.',
        remedy: `Start ${third}, or repair its network. That loses nothing.\n${packetSizeHint}\nIf it is lost for good, remove the machine from the cluster: musterctl machine forget ${third}\nThen replace it: musterctl setup root@ANY-SERVER root@NEW-HOST`,
        machines: [third],
      },
    ],
  });
  expect(await beside(seenServer(3))).toMatchObject({ total: 0, votes: { answering: 3 } });
});

test.each([
  [
    'only its etcd is dead',
    seenServer(3, silentMember, { health: healthOf(3, { member: null }) }),
    'journalctl',
  ],
  ['it is cut off', seenServer(3, { hasLeader: false }), 'ports 7451'],
  ['its report has not ended yet', seenServer(3, silentMember), 'forget'],
  [
    'it is a dead learner',
    seenServer(3, { ...silentMember, isLearner: true }, { health: null }),
    'forget',
  ],
  ['it has neither a member nor a report', { ...dead, member: null }, 'forget'],
])('a server is down if %s', async (_, server, remedy) => {
  expect((await beside(server)).causes).toMatchObject([
    { code: 'server-down', remedy: expect.stringContaining(remedy) },
  ]);
});

test.each<[string, SurveyedServer]>([
  ['a server without a presence or a report', seenServer(3, {}, { health: null })],
  ['a server that needs no member', { ...reporting({ member: null }), member: null }],
  ['a server that joins', { ...dead, busy: 'joining' }],
])('%s is not down', async (_, server) => {
  expect((await beside(server)).causes).toEqual([]);
});

test('a planned reboot is not reported and is not waited for, until it has a problem', async () => {
  const origin = { by: 'root' };
  const reboot = (more: { problem?: string }): void => {
    const task = {
      type: 'reboot',
      state: 'rebooting',
      origin,
      since: 1,
      units: 0,
      group: 'default',
      bootId: 'b',
      ...more,
    } as const;
    api.cluster.store.put(
      createKeyBuilder('/muster').maintenance(third),
      encodeMaintenance({ task }, 'nonce'),
    );
  };
  reboot({});
  expect(await beside(dead)).toMatchObject({ total: 0, votes: { answering: 2 } });
  reboot({ problem: 'not back' });
  expect((await beside(dead)).causes.map(({ code }) => code)).toContain('server-down');
  expect(limits).toEqual([200, 5000]);
});

test('a server that lacks its address has that problem alone', async () => {
  const health = healthOf(3, { member: null, lacksAddress: true });
  expect((await beside({ ...dead, health })).causes).toMatchObject([
    { code: 'server-address', remedy: expect.stringContaining('musterctl set-address') },
  ]);
});

test.each<[string, Partial<ServerHealth>, Partial<ServerHealth>]>([
  [
    'database-full',
    { member: { ...wellMember, databaseBytes: 1638 * mebi } },
    { member: { ...wellMember, databaseBytes: 1639 * mebi } },
  ],
  ['disk-low', { freeBytes: 176 * mebi }, { freeBytes: 175 * mebi }],
  [
    'certificate-expiring',
    { certificateExpiresAt: Date.now() + 31 * day },
    { certificateExpiresAt: Date.now() + 29 * day },
  ],
  ['backup-failing', { backup: { savedAt: null } }, { backup: { savedAt: 1, problem: 'no room' } }],
])('%s begins at its limit, and has a remedy', async (code, before, after) => {
  expect((await beside(reporting(before))).causes).toEqual([]);
  expect((await beside(reporting(after))).causes).toMatchObject([
    {
      code,
      title: expect.stringMatching(`m3|${third}`),
      remedy: expect.any(String),
      machines: [third],
    },
  ]);
});

test.each([
  [0, 'It has nothing free'],
  [100 * mebi, 'It has 100M free'],
])('a server with %d bytes on its disk says: %s', async (freeBytes, text) => {
  expect((await beside(reporting({ freeBytes }))).causes).toMatchObject([
    { code: 'disk-low', why: expect.stringContaining(text) },
  ]);
});

async function addStickyUnitOfDeadServer(unit: string, options = ''): Promise<void> {
  const file = `[Service]\nExecStart=/bin/db\nStateDirectory=db\n[X-Fleet]\nSticky=yes\n${options}`;
  const { store, units } = api.cluster;
  const keys = createKeyBuilder('/muster');
  const hash = hashUnitFile(parseUnitFile(file));
  const project = { name: 'shop', revision: 1 };
  const record = { hash, file, desiredState: 'launched', restarts: 0, project } as const;
  store.put(keys.file(hash), file);
  store.put(keys.unit(unit), encodeUnit({ ...record, origin: { by: 'test' } }, 'nonce'));
  await units.writePins([{ unit, pin: { machine: third }, expect: 0 }]);
}

test('the data of a dead server are restored before it is forgotten', async () => {
  await addStickyUnitOfDeadServer('db.service', 'Backup=daily\n');
  const { store } = api.cluster;
  const shown = async () => (await beside(dead)).causes.filter(({ partOf }) => !partOf);
  expect(await shown()).toMatchObject([
    { code: 'machine-absent', remedy: expect.stringContaining('There is no backup') },
  ]);
  store.put('/muster/leader', JSON.stringify({ machine: here, apiUrl: null, recordVersion }));
  await api.request('PUT', '/v1/credentials/shop-backup.env', { body: { value: btoa('A=b') } });
  expect((await shown())[0]?.remedy).toMatch(
    /^Start .*\n.* large packets.*\n.* loses .*data restore db.service$/,
  );
});

describe('during a restore of the data of a dead server', () => {
  const unit = 'db.service';
  const keep = 'keep it in the cluster until the restore of db.service has ended';

  async function adviceDuring(more: Partial<DataOperation>): Promise<string> {
    const restore = encodeDataOperation(
      {
        kind: 'restore',
        id: '20270104T080000',
        to: here,
        original: { machine: third },
        phase: 'starting',
        units: [unit],
        launched: [unit],
        loaded: [],
        paths: [],
        oldData: [],
        attempts: 1,
        origin: { by: 'root' },
        requestedAt: 1,
        messages: [],
        ...more,
      },
      'nonce',
    );
    api.cluster.store.put(createKeyBuilder('/muster').dataOperation(unit), restore);
    return (await beside(dead)).causes.map(({ remedy }) => remedy).join('\n');
  }

  test('the advice is to forget it only afterwards', async () => {
    const advice = await adviceDuring({});
    expect(advice).toContain(keep);
    expect(advice).not.toContain('forget');
    expect(await adviceDuring({ phase: 'over' })).toContain('musterctl machine forget');
  });

  test('the commands of an alert are only the same warning', async () => {
    await adviceDuring({});
    const snapshot = (await api.cluster.units.cluster()).snapshot();
    const none = {
      copies: [],
      pending: [],
      absent: [],
      stuckRollouts: [],
      stuckRollingUpdates: [],
    };
    const evidence = { ...none, snapshot, survey: { servers }, now: 0, silentSince: null };
    const [down] = [findDownServers(evidence)].flat();
    expect(down?.recovery).toEqual([expect.stringContaining(keep)]);
  });

  test('that is also so if it has other data without a backup', async () => {
    await addStickyUnitOfDeadServer('cache.service');
    const advice = await adviceDuring({});
    expect(advice).toContain('There is no backup of cache.service');
    expect(advice).toContain(keep);
    expect(advice).not.toContain('forget');
  });

  test('another snapshot is looked for among those of the same unit', async () => {
    const source = { unit: 'old.service', project: 'shop' };
    expect(await adviceDuring({ result: 'failed', source })).toContain(
      '"musterctl data list db.service --from shop/old.service", add: --from shop/old.service --snapshot ID',
    );
  });
});
