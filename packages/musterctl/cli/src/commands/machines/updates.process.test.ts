import { until } from '../../../../../registry/src/testing/fixture.ts';
import { ApiProxy } from '../../testing/api-proxy.ts';
import { CliCluster, m1, m2 } from '../../testing/cli-cluster.ts';

let cli: CliCluster;
const system = { version: '1', rebootNeed: 'yes', nextVersion: '2', etcdMembers: [] } as const;
beforeEach(async () => {
  cli = await CliCluster.open();
  cli.cluster.addMachine(m1, '10.0.0.1', { system });
  cli.cluster.store.put(
    '/muster/leader',
    JSON.stringify({ machine: m1, apiUrl: null, recordVersion: 99 }),
  );
});
afterEach(() => cli.close());

const key = `/muster/maintenance/${m1}`;
const stored = (): { task?: object } => JSON.parse(cli.cluster.store.value(key) ?? '{}');
const changeTask = (change: object): void =>
  cli.cluster.store.put(key, JSON.stringify({ task: { ...stored().task, ...change } }));

test('updates are off until they are set, and keep their settings over a pause', async () => {
  expect((await cli.musterctl('updates')).out).toMatch(
    /host-12 +waiting +- +1 -> 2 +- +updates are off for the group default/,
  );
  expect(await cli.musterctl('updates', 'resume')).toMatchObject({
    status: 1,
    err: expect.stringContaining('are off'),
  });
  await cli.musterctl('updates', 'set', 'slots=2', 'zone=az', 'window=Sat 02:00/4h', 'settle=90');
  await cli.musterctl('updates', 'pause');
  expect((await cli.musterctl('updates', 'set', 'window=')).out).toContain(
    'are paused: slots=2 zone=az settle=1min30s',
  );
  await cli.musterctl('updates', 'set', 'window=02:00/4h');
  expect((await cli.musterctl('updates', 'set', 'window=always')).out).toContain('zone=az settle=');
  await cli.musterctl('updates', 'resume');
  expect((await cli.musterctl('updates')).out).toMatch(
    /default +2 +always open +0 of 2 current\n[^]*it is next/,
  );
  await cli.musterctl('updates', 'off');
  expect((await cli.musterctl('updates', 'set', 'typo', 'slots=1')).err).toContain(
    'no machine is in the group typo',
  );
  expect((await cli.musterctl('events')).out).toMatch(
    /has set[^]*has paused[^]*has resumed[^]*are off/,
  );
});

test('install= shows the default rollback, and keeps a chosen rollback=off', async () => {
  cli.cluster.addMachine(m1, '10.0.0.1', { system: { ...system, hasApt: true } });
  const set = (...words: string[]) => cli.musterctl('updates', 'set', 'install=all', ...words);
  expect((await set()).out).toContain('install=all soak=12h rollback=packages');
  expect(await set('rollback=off')).toMatchObject({ status: 0, err: '' });
  expect((await set()).out).toContain('rollback=off');
});

test.each(['slots=0', 'slot=1', 'settle=soon', 'window=Sat', 'workers'])(
  'updates set %s is refused',
  async (word) => {
    expect((await cli.musterctl('updates', 'set', word)).status).toBe(2);
    expect(cli.cluster.store.value('/muster/updates/default')).toBeNull();
  },
);

test('a drained machine that is rebooted stays cordoned, and cannot be drained meanwhile', async () => {
  await cli.musterctl('drain', '--no-block', m1);
  await cli.musterctl('reboot', '--no-block', m1);
  expect(stored()).toMatchObject({ cordon: {}, task: { type: 'reboot', state: 'waiting' } });
  expect((await cli.musterctl('drain', m1)).err).toContain('is being rebooted');
});

test('reboot ends with a problem, and a second one keeps the slot and what had failed before', async () => {
  const waiting = cli.musterctl('reboot', m1);
  await until('the task', () => stored().task ?? null);
  changeTask({ state: 'checking', failedBefore: ['a.service'], problem: 'not well', ailment: 'a' });
  expect(await waiting).toMatchObject({
    status: 1,
    err: expect.stringContaining('host-12: not well'),
  });
  expect((await cli.musterctl('status')).out).toContain('Reboot of host-12: checking, not well');
  await cli.musterctl('reboot', '--no-block', m1);
  expect(stored().task).toMatchObject({
    state: 'draining',
    isRepeated: true,
    failedBefore: ['a.service'],
  });
  expect(stored().task).not.toHaveProperty('ailment');
});

test('updates and status name the remedy for a machine that is rebooted again and again', async () => {
  await cli.musterctl('reboot', '--no-block', m1);
  changeTask({ state: 'checking', problem: 'too often', isLooping: true });
  const remedy = /too often[^]*correct what asks for the reboots .*musterctl uncordon host-12/;
  expect((await cli.musterctl('updates')).out).toMatch(remedy);
  expect((await cli.musterctl('status')).out).toMatch(
    /To go on, correct what asks for the reboots/,
  );
  await cli.musterctl('reboot', '--no-block', m1);
  expect(stored().task).not.toHaveProperty('isLooping');
});

test.each([
  ['boot-1234', 1, 'was canceled'],
  ['another', 0, 'host-12 has rebooted.'],
])('when the task ends in the boot %s, reboot ends with %d', async (bootId, expected, text) => {
  const waiting = cli.musterctl('reboot', m1);
  await until('the task', () => stored().task ?? null);
  cli.cluster.addMachine(m1, '10.0.0.1', { system, bootId });
  await cli.musterctl('uncordon', m1);
  const { status, out, err } = await waiting;
  expect([status, out + err]).toEqual([expected, expect.stringContaining(text)]);
});

test('reboots are refused where no musterd would carry them out', async () => {
  expect((await cli.musterctl('reboot', m2)).err).toContain('cannot be rebooted');
});

test('a machine that is taken as it is waits for another version', async () => {
  await cli.musterctl('updates', 'set', 'slots=1');
  await cli.musterctl('reboot', '--no-block', m1);
  changeTask({ state: 'checking' });
  await cli.musterctl('uncordon', m1);
  expect((await cli.musterctl('updates')).out).toContain('it was taken as it is');
  expect((await cli.musterctl('status')).out).not.toContain('cordoned');
  cli.cluster.addMachine(m1, '10.0.0.1', { system: { ...system, nextVersion: '3' } });
  expect((await cli.musterctl('updates')).out).toContain('it is next');
});

test.each([`GET /v1/machines/${m1}/drain`, 'GET /v1/updates'])(
  'a stored setting is a success, even if %s fails afterwards',
  async (failing) => {
    cli.cluster.addMachine(m1, '10.0.0.1', { system: { ...system, hasApt: true } });
    const proxy = await ApiProxy.open(cli);
    const error = { code: 'internal', message: 'it broke' };
    proxy.before = (call, answer) => {
      if (call !== failing) return;
      answer.writeHead(500, { 'Content-Type': 'application/json' }).end(JSON.stringify({ error }));
    };
    const ended = await proxy.run('updates set install=security').finally(() => proxy.close());
    expect(ended).toMatchObject({ status: 0, err: expect.stringMatching(/is stored.*it broke/) });
    expect(cli.cluster.store.value('/muster/packages/default')).toContain('security');
  },
);
