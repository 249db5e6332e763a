import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import type { MemberConnection } from '@muster/registry/store/member-choice';
import { MemberUnavailableError } from '@muster/registry/store/store';
import type { Txn } from '@muster/registry/store/store';
import { SimEtcd } from './etcd.ts';
import { linkTo } from './link.ts';
import { Network } from './network.ts';
import { SimProcess } from './process.ts';
import { MemberRoute } from './route.ts';
import { Random } from '../random.ts';

const range = { key: 'a', end: null };
const read: Txn = { success: [{ type: 'get', range }] };
const write: Txn = { success: [{ type: 'put', key: 'a', value: '1', lease: null }] };

/** Three members, and a lease of 8 s. With this seed the first election has no split vote. */
async function start() {
  const clock = new VirtualClock({ turns: 1 });
  const random = new Random(1);
  const store = new MemoryStore({ clock });
  const servers = ['m1', 'm2', 'm3'];
  const nothing = (): void => undefined;
  const reports = { say: nothing, count: nothing, onOutage: () => nothing };
  const etcd = new SimEtcd({ servers, clock, store, random: random.fork('etcd'), ...reports });
  const network = new Network(clock, random);
  const direct = store.connect('test');
  const { lease } = await direct.grantLease(8);
  const link = (machine: string, to: string): MemberConnection => {
    const member = etcd.members.find(({ id }) => id === to);
    if (member === undefined) throw new Error(`${to} has no member`);
    const route = new MemberRoute({ machine, member, etcd, clock, random });
    const process = new SimProcess(machine, nothing);
    return linkTo({ machine, process, store: direct, clock, network, route, onRefused: nothing });
  };
  const leader = etcd.leader ?? '';
  const follower = servers.find((id) => id !== leader) ?? '';
  const leftSeconds = async () => (await direct.leaseLeft(lease))?.leftSeconds;
  return { clock, store, etcd, link, lease, leader, follower, leftSeconds };
}

function endOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'answered',
    (error: unknown) => (error instanceof MemberUnavailableError ? error.message : 'another error'),
  );
}

test('in an election a read fails at its end, and writes and renewals get no answer', async () => {
  const { clock, store, etcd, link, lease, leader, follower } = await start();
  const member = link('worker', follower);
  etcd.powerOff(leader);
  await clock.advance(500);
  const ends = [member.txn(read), member.txn(write), member.renewLease(lease, 2_000)].map(endOf);
  await clock.advance(2_000);
  expect(await Promise.all(ends)).toEqual([
    expect.stringContaining('leader changed'),
    expect.stringContaining('no answer'),
    expect.stringContaining('no answer'),
  ]);
  expect(store.value('a')).toBeNull();
});

test('the new leader gives a lease its ttl and 1 s', async () => {
  const { clock, etcd, leader, leftSeconds } = await start();
  etcd.powerOff(leader);
  while (!etcd.hasLeader) await clock.advance(10);
  expect(clock.monotonic()).toBeGreaterThanOrEqual(1_000);
  await clock.advance(8_000);
  expect(await leftSeconds()).toBe(0);
});

test('a leader that shuts down hands over at once', async () => {
  const { etcd, leader, leftSeconds } = await start();
  etcd.shutDown(leader);
  expect([null, leader]).not.toContain(etcd.leader);
  expect(await leftSeconds()).toBe(9);
});

test('there is no leader without a majority', async () => {
  const { clock, etcd, follower, leader } = await start();
  etcd.powerOff(leader);
  const resume = etcd.pause(follower);
  await clock.advance(60_000);
  expect(etcd.hasLeader).toBe(false);
  resume();
  await clock.advance(10_000);
  expect(etcd.hasLeader).toBe(true);
});

test('a leader that is cut off confirms renewals for a while, without any effect', async () => {
  const { clock, etcd, link, lease, leader, leftSeconds } = await start();
  const own = link(leader, leader);
  await clock.advance(4_000);
  etcd.unplug(leader);
  const early = [own.renewLease(lease, 500), link('worker', leader).renewLease(lease, 500)];
  const ends = [...early, own.txn(read)].map(endOf);
  await clock.advance(500);
  expect(await leftSeconds()).toBe(3);
  await clock.advance(1_500);
  ends.push(endOf(own.renewLease(lease, 500)));
  await clock.advance(1_000);
  const areAnswered = (await Promise.all(ends)).map((end) => end === 'answered');
  expect(areAnswered).toEqual([true, false, false, false]);
});

test('a watch on a member that is cut off delivers nothing, and fails after 3 s', async () => {
  const { clock, store, etcd, link, follower } = await start();
  const seen: string[] = [];
  link(follower, follower).watch([{ range, from: 1 }], {
    opened: () => seen.push('opened'),
    events: () => seen.push('events'),
    failed: ({ message }) => seen.push(message),
  });
  await clock.advance(100);
  etcd.unplug(follower);
  store.put('a', '1');
  await clock.advance(2_900);
  expect(seen).toEqual(['opened']);
  await clock.advance(200);
  expect(seen).toEqual(['opened', expect.stringContaining('no leader')]);
});
