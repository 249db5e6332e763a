import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { CheckpointStore } from '@muster/core/interfaces/local-state';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import {
  announceDaemonStop,
  waitForClientsOnLeave,
  waitForUnitsOnShutdown,
} from './leave-cluster.ts';
import { writeMembership } from '../../../host/src/state-files/membership-file.ts';

type Leaving = Parameters<typeof announceDaemonStop>[0];

const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

/** Creates a machine with a running unit, and records the calls while musterd ends. */
async function setUp(config: { dev?: boolean; hasNoBus?: boolean } = {}) {
  const clock = new VirtualClock();
  const systemd = new FakeSystemd(clock);
  const text = '[Service]\nExecStart=/bin/sleep infinity\n';
  await systemd.writeFile('a.service', { hash: 'h', text });
  await systemd.start('a.service');
  await clock.advance(0);
  const calls: string[] = [];
  const say = (what: string) => (about?: string | number) => {
    calls.push(about === undefined ? what : `${what} ${about}`);
    return Promise.resolve();
  };
  const checkpoints: Pick<CheckpointStore, 'remove'> = { remove: say('forgets') };
  const presence = {
    announceShutdown: say('shuts down'),
    park: say('is away for'),
    handOver: say('hands over'),
  };
  const report = config.hasNoBus
    ? () => Promise.reject(new Error('the message bus has ended'))
    : say('reports');
  const leaving = {
    agent: { report, unitsUp: () => ['a.service'] },
    checkpoints,
    systemd,
    registry: { presence, agent: { session: () => 'a lease' } },
    config: { dev: config.dev === true, agent: { awaySeconds: 600 } },
    log,
  } as unknown as Leaving;
  const stopDeadline = { extend: () => {} };
  const end = async (): Promise<void> => {
    await announceDaemonStop(
      leaving,
      await waitForUnitsOnShutdown({ clock, stopDeadline }, leaving),
    );
    calls.push('ends');
  };
  return { clock, systemd, calls, end };
}

test('if only musterd is stopped, the units run on', async () => {
  const { calls, end } = await setUp();
  await end();
  expect(calls).toEqual(['is away for 600', 'ends']);
});

test('if the machine shuts down, musterd hands the units over after they have ended', async () => {
  const { clock, systemd, calls, end } = await setUp();
  systemd.script('a.service', { stopMs: 60_000 });
  systemd.shutdown();
  void end();
  await clock.advance(59_000);
  expect(calls).toEqual(['shuts down']);
  await clock.advance(1_200);
  const left = ['forgets a.service', 'reports', 'hands over', 'ends'];
  expect(calls).toEqual(['shuts down', ...left]);
});

test('it also does so if the message bus ends with the last unit', async () => {
  const { clock, systemd, calls, end } = await setUp({ hasNoBus: true });
  systemd.shutdown();
  void end();
  await clock.advance(1_000);
  expect(calls).toEqual(['shuts down', 'forgets a.service', 'hands over', 'ends']);
});

test('a systemd that is busy with the shutdown has more time to answer', async () => {
  const { clock, systemd, calls, end } = await setUp();
  systemd.shutdown();
  const answer = systemd.isStopping.bind(systemd);
  systemd.isStopping = async () => {
    await clock.sleep(4_000, new AbortController().signal);
    return answer();
  };
  void end();
  await clock.advance(3_900);
  expect(calls).toEqual([]);
  await clock.advance(5_000);
  expect(calls).toEqual(['shuts down', 'forgets a.service', 'reports', 'hands over', 'ends']);
});

test('a missing message bus does not delay a stop', async () => {
  const { clock, systemd, calls, end } = await setUp();
  systemd.outage(true);
  void end();
  await clock.advance(3_500);
  expect(calls).toEqual(['is away for 600', 'ends']);
});

test('after a cancelled shutdown the next musterd starts the units again', async () => {
  const { clock, systemd, calls, end } = await setUp();
  await systemd.writeFile('slow.service', {
    hash: 'h',
    text: '[Service]\nExecStart=/bin/sleep 9\n',
  });
  systemd.script('slow.service', { stopMs: 60_000 });
  await systemd.start('slow.service');
  await clock.advance(0);
  systemd.shutdown();
  void end();
  await clock.advance(1_000);
  systemd.cancelShutdown();
  await clock.advance(200);
  expect(calls).toEqual(['shuts down', 'forgets a.service', 'is away for 600', 'ends']);
});

test('if systemd stops answering, musterd reports nothing, and the lease expires', async () => {
  const { clock, systemd, calls, end } = await setUp();
  systemd.script('a.service', { stopMs: 60_000 });
  systemd.shutdown();
  void end();
  await clock.advance(1_000);
  systemd.outage(true);
  await clock.advance(16_000);
  expect(calls).toEqual(['shuts down', 'ends']);
});

test('with --dev it does not wait, because its etcd ends with it', async () => {
  const { systemd, calls, end } = await setUp({ dev: true });
  systemd.shutdown();
  await end();
  expect(calls).toEqual(['is away for 600', 'ends']);
});

test.each([
  ['waits for the clients if the machine leaves its cluster', { leaving: 'begun' }, 3],
  ['leaves the names as they are otherwise', {}, 0],
] as const)('a musterd that is stopped %s', async (_, progress, expected) => {
  const state = await mkdtemp(join(tmpdir(), 'leave-cluster-'));
  const member = {
    role: 'worker',
    machine: 'a'.repeat(32),
    address: '10.0.0.1',
    by: 'join',
  } as const;
  const etcd = { prefix: '/muster/', servers: ['10.0.0.2'], etcd: null };
  await writeMembership(state, { ...member, ...etcd, ...progress });
  let questions = 0;
  const clock = { now: () => 0, monotonic: () => 0, sleep: () => Promise.resolve() };
  const clients = { mayGoDown: () => (questions += 1) === 3 };
  await waitForClientsOnLeave({ clock, stopDeadline: { extend: () => {} } }, clients, { state });
  await rm(state, { recursive: true });
  expect(questions).toBe(expected);
});
