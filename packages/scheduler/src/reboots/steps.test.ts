import { MovingCluster } from '../testing/moving-cluster.ts';
import { textOf } from '../testing/planned-cluster.ts';
import { minuteMs, origin, Scene } from '../testing/reboot-scene.ts';

type Case = [why: string, arrange: () => unknown];

const unhealthy = { check: { status: 'failing', hasPassed: true } } as const;
const turn = { machine: 'm2', work: 'restart', isConfirmed: false, modRevision: 1 } as const;

let s: Scene;
beforeEach(() => {
  s = new Scene();
});

describe.each<Case>([
  ['musterd was stopped there', () => s.machine({ awaySince: 1 })],
  [
    'failover is paused',
    () => (s.cluster.brake = { isOn: true, machines: [], reason: '', at: 0, modRevision: 1 }),
  ],
  ['m2 has the only slot', () => s.group({ slots: 1 }).task('checking', {}, 'm2')],
  [
    'all 2 slots',
    () => s.task('checking', {}, 'm2').task('rebooting', {}, 'm3').cluster.machines.delete('m3'),
  ],
  ['its zone a comes after zone b', () => s.task('checking', { zone: 'b' }, 'm2')],
  [
    'm3 is not well',
    () => s.task('checking', {}, 'm3').system({ failedUnits: ['sshd.service'] }, 'm3'),
  ],
  [
    'm2 goes down',
    () =>
      s
        .etcd(true, true, true)
        .machine({ isShuttingDown: true, system: { rebootNeed: 'no' } }, 'm2'),
  ],
  ['m2 is not well', () => s.task('checking', { problem: 'any' }, 'm2')],
  [
    'more than half',
    () => s.task('checking', { group: 'other' }, 'm2').cluster.drain('m3').drain('m4'),
  ],
  [
    'the record /muster/maintenance/m2',
    () => s.cluster.corrupt.push({ key: '/muster/maintenance/m2', problem: '' }),
  ],
  ['it has not said yet', () => s.machine({ system: { rebootNeed: 'yes' } })],
  ['it is not known yet which members', () => s.system({ etcdMembers: ['e1'] })],
  ['the member e3 of etcd does not answer', () => s.etcd(true, true, false)],
  [
    'm2 is being rebooted',
    () => s.etcd(true, true, true).task('checking', { group: 'other', etcdMembers: ['e2'] }, 'm2'),
  ],
  ['m2 has the turn', () => (s.etcd(true, true, true).cluster.serverTurn = turn)],
  ['etcd has no majority', () => s.etcd(true, true, true).system({ etcdMembers: ['e1', 'e2'] })],
  ['etcd is down while it reboots', () => s.etcd(true).run('OnPartition=stop', { db: 'm2' })],
])('while "%s"', (why, arrange) => {
  test('nothing begins, no permission is given, and one that is not used is withdrawn', () => {
    arrange();
    expect(s.step()).toContain(`stays: ${why}`);
    expect(s.task('draining', { isForced: true }).step()).toContain(`stays: ${why}`);
    expect(s.task('rebooting').step()).toContain(`draining: ${why}`);
    expect(s.system({ goesDown: true }).step()).toBe('stays: it goes down');
  });
});

test.each<Case>([
  ['nothing is in the way', () => s],
  ['a second slot is free', () => s.task('checking', {}, 'm2')],
  [
    'a turn has failed',
    () => (s.etcd(true, true, true).cluster.serverTurn = { ...turn, problem: 'any' }),
  ],
  ['only its own member is down', () => s.etcd(false, true, true)],
  ['it has the only member', () => s.etcd(true).run('OnPartition=stop', { db: 'm1' })],
  ['two instances have to stay', () => s.run('', { 'web@1': 'm1', 'web@2': 'm1', 'web@3': 'm2' })],
  [
    'a global unit is down elsewhere',
    () => s.run('Global=true', { all: null }).cluster.state('all.service', 'm2', 'failed'),
  ],
  [
    'a unit that stays is unhealthy',
    () => s.run('Check=tcp:80', { a: 'm1' }).cluster.state('a.service', 'm1', 'active', unhealthy),
  ],
  ['it is the only machine', () => [2, 3, 4, 5, 6].map((i) => s.cluster.machines.delete(`m${i}`))],
])('a machine begins and gets its permission when %s', (_, arrange) => {
  arrange();
  expect(s.step()).toBe('draining: it is next');
  expect(s.task('draining').step()).toBe('rebooting: it may reboot');
  expect(s.task('rebooting').step()).toBe('stays: it may reboot');
});

test.each<Case>([
  ['updates are off', () => s.cluster.updateGroups.clear()],
  ['updates were paused by operator', () => s.group({ paused: origin })],
  ['the window is closed until Thu 14:00 (UTC)', () => s.group({ window: '14:00/1h' })],
])('"%s" stops updates, but no reboot that was asked for', (why, arrange) => {
  arrange();
  expect(s.step()).toContain(`stays: ${why}`);
  expect(s.task('waiting').step()).toBe('draining: it is next');
  expect(s.task('rebooting', { isUpdate: true }).step()).toContain(`ends: ${why}`);
});

test.each(['3', '0.0.0'])('the new version %s goes to one machine alone', (nextVersion) => {
  s.system({ nextVersion }).system({ version: '3' }, 'm2').task('checking', { nextVersion }, 'm2');
  expect(s.step()).toContain('stays: m2 comes first');
  expect(s.task('draining').step()).toContain('stays: m2 comes first');
});

test('the permission has the window, for the machine to compare with its own clock', () => {
  const { next } =
    s.group({ window: '11:00/2h' }).task('draining', { isUpdate: true }).decide() ?? {};
  expect(next?.window).toEqual({
    start: Date.parse('2026-12-24T11:00Z'),
    end: Date.parse('2026-12-24T13:00Z'),
  });
});

test.each<Case>([
  ['a.service: MaxUnavailable=0', () => s.run('MaxUnavailable=0', { a: 'm1' })],
  [
    'a.service: it runs now',
    () =>
      s.run('', { a: 'm1' }).cluster.state('a.service', 'm1', 'activating', { subState: 'start' }),
  ],
  [
    'a@1.service: MaxUnavailable= does not let 2',
    () => s.run('MaxUnavailable=1', { 'a@1': 'm1', 'a@2': 'm1' }),
  ],
  [
    'a@1.service: a@2.service is down',
    () => s.run('', { 'a@1': 'm1', 'a@2': 'm2' }).task('rebooting', {}, 'm2'),
  ],
  [
    'a.service: its copy on m2 is down',
    () => s.run('Global=true\nMaxUnavailable=1', { a: null }).task('rebooting', {}, 'm2'),
  ],
  [
    'a.service: no other copy of it is up',
    () => {
      s.run('Global=true\nCheck=tcp:80', { a: null });
      for (const i of [2, 3, 4, 5, 6]) s.cluster.state('a.service', `m${i}`, 'active', unhealthy);
    },
  ],
  [
    'web@1.service: web@2.service is down',
    () =>
      s
        .run('Check=tcp:80', { 'web@1': 'm1', 'web@2': 'm2' })
        .cluster.state('web@2.service', 'm2', 'active', unhealthy),
  ],
])('"%s" holds up a reboot that is not forced', (why, arrange) => {
  arrange();
  expect(s.task('draining').step()).toContain(`stays: ${why}`);
  expect(s.task('draining', { isForced: true }).step()).toBe('rebooting: it may reboot');
});

describe.each<Case>([
  ['etcd is down while it reboots', () => s.etcd(true).run('OnPartition=stop', { db: null })],
  ['a.service: MaxUnavailable=0', () => s.run('MaxUnavailable=0', { a: 'm1' })],
  ['a.service: MaxUnavailable=0', () => s.run('MaxUnavailable=0\nOnPartition=stop', { a: null })],
])('a machine that could not reboot after its drain, as "%s"', (why, arrange) => {
  beforeEach(() => void arrange());

  test('is not drained, and leaves the slot to the next one', () => {
    s.group({ slots: 1 }).system({ rebootNeed: 'yes' }, 'm2');
    expect(s.step()).toContain(`stays: ${why}`);
    expect(s.step()).toMatch(/stop that unit|--force/);
    expect(s.decide('m2')?.next?.state).toBe('draining');
  });

  test('gives its slot back if it has one', () => {
    s.elapsedMs = 5 * minuteMs;
    expect(s.task('draining').decide()?.next?.state).toBe('waiting');
    expect(s.task('draining', { isUpdate: true }).decide()?.next).toBeNull();
    expect(s.task('draining', { isRepeated: true }).decide()?.next).toBeUndefined();
  });
});

test('instances that will have left do not keep a drain from beginning', () => {
  s.run('MaxUnavailable=1', { 'a@1': null }).run('MaxUnavailable=1', { 'a@2': 'm1' });
  expect(s.cluster.where()).toEqual({ 'a@1.service': ['m1'], 'a@2.service': ['m1'] });
  expect(s.step()).toBe('draining: it is next');
});

test('a machine that vanishes without its permission is not said to be rebooting', () => {
  s.task('draining').cluster.machines.delete('m1');
  expect(s.step()).toBe('stays: it is down');
});

test('units move first, to machines that need no reboot, and one that fails there holds it up', () => {
  s.run('', { a: null }).system({ rebootNeed: 'yes' }, 'm2');
  expect(s.task('draining', { failed: { 'a.service': '203/EXEC' } }).step()).toContain(
    'it does not run elsewhere',
  );
  expect(s.task('draining').step()).toBe('stays: a.service: it has to move');
  expect(new MovingCluster(s.cluster).history('a.service')).toEqual(['m1', 'm1 m3', 'm3']);
  expect(s.step()).toBe('rebooting: it may reboot');
});

test('a rolling update counts an instance on a machine that may reboot as down', () => {
  s.run('', { 'a@1': 'm1', 'a@2': 'm2' }).task('rebooting');
  s.cluster.roll('a@2.service', textOf('MachineID=m2').replace('true', 'other'));
  expect(s.cluster.plan().changes).toEqual([]);
});

test('an update is given up after an hour, but never while its machine may be down', () => {
  s.task('rebooting', { isUpdate: true }).elapsedMs = 60 * minuteMs;
  expect(s.step()).toBe('ends: it could not be rebooted within 1h');
  expect(s.system({ goesDown: true }).decide()?.next).toMatchObject({
    state: 'rebooting',
    problem: 'not rebooted 15min after its permission',
  });
  s.cluster.machines.delete('m1');
  expect(s.decide()?.next).toMatchObject({
    state: 'rebooting',
    problem: 'not back 15min after its permission',
  });
  expect(s.task('draining', { isUpdate: true }).decide()?.next?.problem).toBe(
    'not back 15min after it vanished',
  );
});

test('an update ends when no reboot is needed any more, but not when that is unknown', () => {
  s.task('rebooting', { isUpdate: true });
  expect(s.system({ rebootNeed: 'unknown' }).step()).toContain('stays');
  expect(s.system({ rebootNeed: 'no' }).step()).toContain('ends');
});

test.each(['waiting', 'draining', 'rebooting', 'checking'] as const)(
  'another boot while %s is checked',
  (state) => {
    const { next } = s.task(state).machine({ bootId: 'next' }).decide() ?? {};
    expect(next).toMatchObject({ state: 'checking', bootId: 'next' });
    expect(next?.problem).toBe(
      state === 'checking' ? 'it has booted again while it was checked' : undefined,
    );
  },
);

test('a unit that fails on an updated machine stops the update, although it runs on the next', () => {
  const moving = new MovingCluster(
    s.run('', { a: null }).task('draining', { isUpdate: true }).cluster,
  );
  moving.badMachine = 'm2';
  expect(moving.history('a.service').at(-1)).toBe('m3');
  s.elapsedMs = 120 * minuteMs;
  expect(s.decide()?.next).toMatchObject({
    state: 'draining',
    problem: expect.stringContaining('a.service failed on m2'),
  });
});

test('a permission is renewed for a newer version, and keeps the version from before', () => {
  expect(s.task('rebooting').system({ version: '2', nextVersion: '3' }).step()).toContain(
    'out of date',
  );
  expect(s.task('draining').decide()?.next).toMatchObject({ version: '1', nextVersion: '3' });
});

describe('after the reboot', () => {
  beforeEach(() => {
    s.run('', { a: 'm1' })
      .etcd(true, true, true)
      .system({ version: '2', rebootNeed: 'no', failedUnits: ['old.service'] });
    s.task('checking', { etcdMembers: ['e1'], failedBefore: ['old.service'] });
  });

  test('a machine is through when it has been well for long enough, even with a newer update', () => {
    expect(s.system({ rebootNeed: 'yes', nextVersion: '3' }).step()).toBe(
      'stays: it has to stay well for 1min',
    );
    s.elapsedMs = minuteMs;
    expect(s.step()).toBe('ends: it is well');
  });

  test.each<Case>([
    ['it is down', () => s.cluster.machines.delete('m1')],
    ['still 1, 2 was expected', () => s.system({ version: '1' })],
    [
      'still 1, a new version was expected',
      () => s.system({ version: '1' }).task('checking', { nextVersion: '0.0.0' }),
    ],
    ['a reboot is still needed', () => s.system({ rebootNeed: 'yes' })],
    ['it is not known whether a reboot is still needed', () => s.system({ rebootNeed: 'unknown' })],
    [
      'sshd.service of the host has failed, it had not before',
      () => s.system({ failedUnits: ['sshd.service'] }),
    ],
    ['a.service has failed there', () => s.cluster.state('a.service', 'm1', 'failed')],
    ['a.service is unhealthy there', () => s.cluster.state('a.service', 'm1', 'active', unhealthy)],
    [
      'a.service is flapping there: it has restarted at least 5 times in 10 min',
      () => s.cluster.state('a.service', 'm1', 'active', { flapping: 5 }),
    ],
    ['a.service is not up yet', () => s.cluster.states.clear()],
    ['its member e1 of etcd does not answer', () => s.etcd(false, true, true)],
  ])('"%s" becomes a problem after 10 minutes', (why, arrange) => {
    arrange();
    s.elapsedMs = 9 * minuteMs;
    expect(s.step()).toBe(`stays: ${why}`);
    s.elapsedMs = 10 * minuteMs;
    expect(s.decide()?.next?.problem).toBe(`not well 10min after it was back: ${why}`);
    expect(s.decide()?.next?.ailment).toBe(why);
  });

  test('the first ailment stays the problem, until the machine boots again', () => {
    s.task('checking', { problem: 'any words', ailment: 'first', failedBefore: ['old.service'] });
    s.cluster.states.clear();
    s.elapsedMs = 10 * minuteMs;
    expect(s.step()).toBe('stays: a.service is not up yet');
    const next = s.machine({ bootId: 'another' }).decide()?.next;
    expect(next?.problem).toBe('it has booted again while it was checked');
    expect(next).not.toHaveProperty('ailment');
  });
});

test.each([
  [23, true],
  [25, undefined],
])('two reboots %d hours ago without a new version, and now the third', (hours, isLooping) => {
  const at = Date.parse('2026-12-24T12:00Z') - hours * 60 * minuteMs;
  const { maintenance } = s.task('rebooting', { isUpdate: true }).cluster;
  for (const record of maintenance.values())
    maintenance.set(record.machine, { ...record, futileReboots: [at, at] });
  expect(s.machine({ bootId: 'next' }).decide()?.next?.isLooping).toBe(isLooping);
});

test.each([
  ['an update without a new version', { isUpdate: true }, '1', 1],
  ['an update with a new version', { isUpdate: true }, '2', undefined],
  ['a reboot that a user asked for', {}, '1', undefined],
] as const)('the count of futile reboots after %s', (_, task, version, count) => {
  s.task('rebooting', task).machine({ bootId: 'next' }).system({ version });
  expect(s.decide()?.futileReboots?.length).toBe(count);
});
