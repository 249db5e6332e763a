import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import type { StateReport } from '@muster/core/interfaces/agent-registry';
import type { ClusterProblemsBody } from '@muster/protocol/bodies';
import { until } from '../../../registry/src/testing/fixture.ts';
import { idOf, MadeUpCluster } from '../testing/made-up-cluster.ts';

const file = '[Service]\nExecStart=/bin/true\n';
const dead = { activeState: 'inactive', subState: 'dead' };
const webs = ['web@1.service', 'web@2.service', 'web@3.service'];
let made: MadeUpCluster;
let client: ApiClient;

beforeEach(async () => {
  made = await MadeUpCluster.open(3, 0);
  client = createApiClient({ endpoint: made.endpoint });
  made.addUnit('db.service', 1, { isPinned: true });
  for (const [machine, name] of webs.entries()) made.addUnit(name, machine);
});
afterEach(() => made.api.close());

/** The fixture compares each answer with the OpenAPI document. */
async function read<Body = ClusterProblemsBody>(path = '/v1/causes'): Promise<Body> {
  const { revision } = made.api.cluster.store;
  return JSON.parse((await made.api.request('GET', `${path}?afterRevision=${revision}`)).text);
}

const problems = async (): Promise<ClusterProblemsBody['causes']> => (await read()).causes;
const titles = async (): Promise<string[]> => (await problems()).map(({ title }) => title);

describe('machines', () => {
  test('a disk that cannot be written is named with its machine', async () => {
    const diskProblem = 'cannot write /var/lib/muster: no space left on device';
    made.setMachine(1, { diskProblem });
    expect(await problems()).toMatchObject([
      { code: 'disk-unwritable', why: expect.stringContaining(diskProblem), machines: [idOf(1)] },
    ]);
    made.setMachine(1);
    expect(await problems()).toEqual([]);
  });

  test('public addresses are a problem until the firewall and encryption are chosen', async () => {
    const codes = async () => (await problems()).map(({ code }) => code);
    const { policy } = made.api.cluster.units;
    const origin = { by: 'kim', at: 0 };
    for (const machine of [0, 1])
      made.setMachine(machine, { address: '10.0.0.1', addresses: ['10.0.0.1'] });
    expect(await codes()).toEqual([]);
    made.setMachine(0, { addresses: ['192.0.2.1'] });
    expect(await codes()).toEqual(['firewall-undecided']);
    made.setMachine(1, { addresses: ['192.0.2.2'] });
    expect(await codes()).toEqual(['firewall-undecided', 'encryption-undecided']);

    const off = { isOn: false, chosenAt: 1, stage: 'off', peers: [], origin } as const;
    await policy.writeFirewall({ isOn: false, allow: [], origin }, 0);
    await policy.writeEncryption({ ...off, refusal: ['no UDP'] }, 0);
    expect(await problems()).toMatchObject([{ code: 'encryption-undecided', why: 'no UDP' }]);
    await policy.writeEncryption(off, made.api.cluster.store.revision);
    expect(await codes()).toEqual([]);
  });

  test('another rebooter is named once updates are on, and Zincati even before', async () => {
    const otherRebooters = ['unattended-upgrades', 'zincati.service'];
    for (const machine of [0, 1])
      made.setMachine(machine, { system: { rebootNeed: 'no', otherRebooters } });
    const zincati = {
      code: 'other-rebooter',
      remedy: expect.stringContaining('systemctl mask --now zincati.service'),
      machines: [idOf(0), idOf(1)].sort(),
    };
    expect(await problems()).toMatchObject([zincati]);
    await made.api.request('PATCH', '/v1/updates/default', { body: { slots: 1 } });
    expect(await problems()).toMatchObject([
      { remedy: expect.stringContaining('Automatic-Reboot "false"') },
      zincati,
    ]);
  });

  test('an old PostgreSQL gets the commands only if a restore loads a dump', async () => {
    made.addUnit('shop-db.service', 1, {
      fleet: 'Backup=hourly\nBackupCommand=dump\nRestoreCommand=restore',
    });
    const units = ['db.service', 'postgresql@15-main.service', 'shop-db.service'];
    const oldDatabases = units.map((unit) => ({ unit, version: '15', current: '17' }));
    made.setMachine(1, { system: { rebootNeed: 'no', oldDatabases } });
    const found = (await problems()).filter(({ code }) => code === 'database-unsupported');
    expect(found).toMatchObject([
      { units: ['db.service'], remedy: expect.not.stringContaining('musterctl data') },
      {
        title: 'shop-db.service runs PostgreSQL 15, which gets no more security updates',
        remedy: expect.stringContaining('data backup shop-db.service && musterctl data restore'),
      },
    ]);
  });

  test('a worker whose disk is below its reserve is named', async () => {
    made.setMachine(1, { isBelowDiskReserve: true });
    expect(await problems()).toMatchObject([{ code: 'disk-low', machines: [idOf(1)] }]);
  });

  test('a short disk names its largest part, and the command', async () => {
    made.setMachine(1, { isBelowDiskReserve: true, largestDiskPart: 'Caches are largest.' });
    expect(await problems()).toMatchObject([
      {
        why: expect.stringContaining('Caches are largest.'),
        remedy: expect.stringContaining('musterctl disk '),
      },
    ]);
  });

  test('a nearly full disk under the data of a unit names the unit', async () => {
    const units = ['db.service'];
    made.setMachine(1, { lowDataDisks: [{ path: '/var/lib/db', lacks: 'space', units }] });
    expect(await problems()).toMatchObject([
      { code: 'disk-low', why: expect.stringContaining('/var/lib/db'), units, machines: [idOf(1)] },
    ]);
  });

  test('an image that no unit reserves is named', async () => {
    made.setMachine(1, { diskImages: [{ path: '/var/lib/db', bytes: 2 ** 30 }] });
    expect(await titles()).toEqual([
      `The image of /var/lib/db on ${idOf(1)} takes 1G that no DiskMax= reserves`,
    ]);
  });

  test("a clock that differs from the leader's is named, or the leader's if most differ", async () => {
    const clockSkew = { leader: idOf(0), ms: 200 * 24 * 3_600_000 + 900, isBehind: true } as const;
    made.setMachine(1, { clockSkew });
    // This machine has not compared its clock with that of the present leader yet.
    made.setMachine(2, { clockSkew: { ...clockSkew, leader: idOf(1) } });
    expect(await problems()).toMatchObject([
      {
        code: 'clock-skew',
        title: `The clock of ${idOf(1)} is behind`,
        why: `It differs by 200d from that of the leader, ${idOf(0)}. Beyond 10min, old backups, images and uploads are no longer deleted.`,
        machines: [idOf(1)],
      },
    ]);
    made.setMachine(2, { clockSkew });
    expect(await titles()).toEqual([`The clock of ${idOf(0)} is ahead`]);
  });

  test('units that wait for an absent machine are in its problem, and then in that of the brake', async () => {
    await made.cutPower(1);
    expect(await problems()).toMatchObject([
      {
        code: 'machine-absent',
        title: `db.service is down, because the machine ${idOf(1)} is unreachable`,
        why: 'No other machine can take db.service.\nWaiting for another machine: web@2.service',
        units: ['db.service', 'web@2.service'],
        machines: [idOf(1)],
      },
    ]);
    await made.api.cluster.brake({
      isOn: true,
      machines: [idOf(1)],
      reason: 'many are absent',
      at: 1,
    });
    expect(await titles()).toEqual(['Failover is paused']);
  });

  test('a sticky unit waits for the machine with its data, also if it is not assigned there', async () => {
    const unit = 'data.service';
    made.addUnit(unit, 2, { fleet: 'Sticky=yes' });
    await made.cutPower(2);
    const absent = {
      code: 'machine-absent',
      why: 'It has the data of data.service.\nWaiting for another machine: web@3.service',
      remedy: expect.stringContaining(`empty: musterctl machine forget ${idOf(2)}`),
    };
    expect(await problems()).toMatchObject([absent]);
    made.api.cluster.store.put(`/muster/home/${unit}`, JSON.stringify({ machine: idOf(2) }));
    await made.api.cluster.endLoss(idOf(2));
    expect(await problems()).toMatchObject([
      {
        ...absent,
        why: 'It has the data of data.service.',
        remedy: expect.stringContaining(`restore --empty ${unit}`),
      },
    ]);
  });

  test('a machine that reboots is not reported until its update has a problem', async () => {
    made.reboot(1, 'rebooting');
    await made.cutPower(1);
    expect(await titles()).toEqual([]);
    made.reboot(1, 'rebooting', 'it is not back');
    expect(await titles()).toEqual([`The update has stopped at ${idOf(1)}`]);
  });

  test('a unit that a planned reboot stops is no problem until the machine is back', async () => {
    made.report('db.service', { ...dead, result: 'success' });
    made.reboot(1, 'rebooting');
    expect(await problems()).toEqual([]);
    made.reboot(1, 'checking');
    expect(await problems()).toMatchObject([{ code: 'unit-ended' }]);
  });

  test('a planned reboot excuses a missing leader, but only for some minutes', async () => {
    const { store } = made.api.cluster;
    made.reboot(1, 'rebooting');
    store.put('/muster/leader', '{');
    expect(await titles()).not.toContain('There is no leader');
    const key = `/muster/maintenance/${idOf(1)}`;
    store.put(key, store.value(key)?.replace(/"since":\d+/, '"since":1') ?? '');
    expect(await titles()).toContain('There is no leader');
  });

  test('a unit that a drain stops before it starts elsewhere is no problem', async () => {
    await made.api.request('PUT', `/v1/machines/${idOf(2)}/drain`, { body: {} });
    made.leave('web@3.service');
    expect(await read('/v1/states')).toMatchObject({
      pending: [{ unit: 'web@3.service', code: 'placing' }],
    });
    expect(await read()).toMatchObject({ total: 0, causes: [] });
    made.fail('web@1.service', 1);
    expect(await titles()).toEqual([
      `web@1.service has failed on ${idOf(0)}, but 2 other instances are up`,
    ]);
  });
});

describe('units', () => {
  test('a start becomes stalled by time alone', async () => {
    const check = { status: 'pending', hasPassed: false } as const;
    made.report('db.service', { check, wasUp: true, since: Date.now() - 118_000 });
    await problems();
    const stalled = [`db.service does not come up again on ${idOf(1)}`];
    await until('a cause', async () => (await titles()).length > 0);
    expect(await titles()).toEqual(stalled);
  });

  test('a stalled start is no problem during a planned reboot, until that has a problem', async () => {
    const starting = { activeState: 'activating', subState: 'start', since: 1 };
    made.report('db.service', { ...starting, wasUp: true });
    made.reboot(1, 'checking');
    expect(await problems()).toEqual([]);
    made.reboot(1, 'checking', 'not well');
    expect(await problems()).toMatchObject([{ code: 'update-stopped' }, { code: 'unit-stalled' }]);
  });

  test('a unit is named while a move with data keeps it stopped', async () => {
    const moves = async () => (await problems()).filter(({ code }) => code === 'move-unfinished');
    const helper = `${file}[X-Fleet]\nGlobal=true\n[X-Move]\nLaunched=db.service\n`;
    const name = 'move-with-data-db.service';
    await client.writeUnits([{ name, file: helper, desiredState: 'loaded' }]);
    expect(await moves()).toEqual([]);
    await client.writeUnits([{ name: 'db.service', desiredState: 'loaded', stop: true }]);
    expect(await moves()).toMatchObject([{ units: ['db.service'] }]);
  });

  test('a service at its start limit has to be started again', async () => {
    made.report('db.service', {
      activeState: 'failed',
      subState: 'failed',
      result: 'start-limit-hit',
    });
    expect(await problems()).toMatchObject([
      { code: 'unit-failed', remedy: expect.stringContaining('musterctl restart db.service') },
    ]);
  });

  test('a new unit is a problem only if no machine can take it', async () => {
    const gpu = `${file}[X-Fleet]\nMachineMetadata=gpu=yes\n`;
    await client.writeUnits([
      { name: 'new.service', file, desiredState: 'launched' },
      { name: 'gpu.service', file: gpu, desiredState: 'launched' },
    ]);
    expect(await titles()).toEqual(['gpu.service has no machine']);
  });

  test('instances that fail differently are a problem each; a skipped unit is none', async () => {
    made.fail('web@1.service', 1);
    made.fail('web@2.service', 203);
    made.report('web@3.service', { flapping: 7 });
    made.report('db.service', { ...dead, result: 'skipped' });
    expect((await problems()).map(({ why }) => why)).toEqual([
      '1/FAILURE: its program ended with an error',
      '203/EXEC: its program cannot be run',
      expect.stringContaining('That has happened 7 times in 10 minutes.'),
    ]);
  });

  const restarting = { activeState: 'activating', subState: 'auto-restart' };
  const segv = { result: 'signal', exit: { code: 'killed', status: 11 } } as const;
  test.each<[Partial<StateReport>, ...([] | [string, string])]>([
    [dead, 'unit-ended', 'it has ended without an error, but it should stay up'],
    [
      { ...dead, result: 'unknown' },
      'unit-unknown',
      'it ended while musterd was not running; musterctl start runs it again',
    ],
    [
      { ...dead, result: 'dependency' },
      'unit-failed',
      'dependency: a unit that it needs has failed',
    ],
    [{ ...restarting, ...segv }, 'unit-restarting', 'killed/SEGV: its program crashed'],
    [{ problem: 'the disk is full' }, 'unit-refused', 'the disk is full'],
    [restarting],
    [{ activeState: 'reloading', subState: 'reload' }],
    [{ ...dead, answers: 0 }],
  ])('the state %j', async (...[state, code, why]) => {
    made.report('db.service', state);
    const example = { unit: 'db.service', machine: idOf(1) };
    expect(await problems()).toMatchObject(code === undefined ? [] : [{ code, why, example }]);
  });

  test('the answer has at most 100 problems, with 20 units each', async () => {
    const instances = Array.from({ length: 30 }, (_, i) => `many@${i}.service`);
    for (const name of [...instances, ...Array.from({ length: 120 }, (_, i) => `u${i}.service`)]) {
      made.addUnit(name, 0);
      made.fail(name, 1);
    }
    const { total, causes } = await read();
    expect([total, new Set(causes.map(({ key }) => key)).size]).toEqual([121, 100]);
    expect(causes[0]).toMatchObject({
      title: `30 instances of many@.service have failed on ${idOf(0)}, so the service is down`,
      units: instances.sort().slice(0, 20),
      unitCount: 30,
    });
  });
});

describe('the cluster', () => {
  test('a missing leader and a record that cannot be read are problems', async () => {
    made.api.cluster.store.put('/muster/leader', '{');
    expect(await titles()).toEqual(['There is no leader', '1 record in etcd cannot be read']);
  });

  test('while etcd is silent, that is the first problem, and the others are those known last', async () => {
    made.fail('db.service', 1);
    made.api.cluster.loseMajority();
    const silent = await read();
    expect(silent.silentSince).toEqual(expect.any(Number));
    expect(silent.causes).toMatchObject([
      { code: 'etcd-silent', since: silent.silentSince },
      { code: 'unit-failed', units: ['db.service'] },
    ]);
    made.api.cluster.store.outage(false);
    await until('etcd to answer', async () => (await read()).total === 1);
    expect(await problems()).toEqual(silent.causes.slice(1));
  });
});

describe('changes', () => {
  test('a rebalance is a problem when it has failed', async () => {
    const rebalance = { origin: { by: 'root' }, limit: null, atOnce: 1, moved: 2, moves: [] };
    await made.api.cluster.rebalance(rebalance);
    expect(await titles()).toEqual([]);
    await made.api.cluster.rebalance({ ...rebalance, end: { type: 'failed', reason: 'web@1' } });
    expect(await titles()).toEqual(['The rebalance has failed']);
  });

  test('a rollout is a problem when it is stuck, and one with the unit that has failed', async () => {
    await made.rollOut('shop', 'shop.service');
    made.report('shop.service', { activeState: 'activating', subState: 'start' });
    expect(await titles()).toEqual([]);
    made.fail('shop.service', 1);
    expect(await read('/v1/projects')).toMatchObject({
      projects: [{ state: 'stuck', stuckAt: { code: 'failed', unit: 'shop.service' } }],
    });
    expect(await problems()).toMatchObject([
      {
        code: 'unit-failed',
        why: '1/FAILURE: its program ended with an error\nThe rollout of shop is stuck at revision 1.',
        project: 'shop',
      },
    ]);
  });

  test('a rolling update outside a project is a problem when it is stuck', async () => {
    await client.writeUnits(webs.map((name) => ({ name, restart: true, rolling: true })));
    const first = await made.api.cluster.assign('web@1.service', idOf(0));
    expect(await titles()).toEqual([]);
    made.api.cluster.report(first, {
      bootId: 'boot-aaaa',
      activeState: 'failed',
      subState: 'failed',
      result: 'timeout',
    });
    expect(await problems()).toMatchObject([
      { why: 'timeout: it took too long\nThe rolling change of web@.service is stuck.' },
    ]);
  });

  test('a rolling update that may not stop its unit is a problem of its own', async () => {
    made.addUnit('held.service', 0, { isPinned: true, fleet: 'MaxUnavailable=0' });
    await client.writeUnits([{ name: 'held.service', restart: true, rolling: true }]);
    expect(await problems()).toMatchObject([
      { code: 'rolling-change-stuck', why: expect.stringContaining('MaxUnavailable=0') },
    ]);
  });
});
