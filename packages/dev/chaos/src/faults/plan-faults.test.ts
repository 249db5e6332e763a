import * as fc from 'fast-check';
import { hostingFaults, machinesOf } from './fault.ts';
import {
  lengthOf,
  impossibleFaults,
  isLossRound,
  planFaults,
  planLostServer,
  planNetwork,
  planRecovery,
} from './plan-faults.ts';
import { impossibleRequests, planRequests } from '../plan-requests.ts';
import { layoutFor } from '../shape.ts';
import { makeCast } from '../units.ts';

const world = layoutFor({ shape: 'own-etcd', system: 'trixie' });
const installed = layoutFor({ shape: 'installed' });
const cast = makeCast(['id1', 'id2', 'id3', 'id4', 'id5']);

test('every schedule is possible in its lab, and has at least one fault and at most one for each machine', async () => {
  await fc.assert(
    fc.property(
      fc.nat(),
      fc.nat(1000),
      fc.constantFrom(world, installed),
      (seed, round, layout) => {
        const faults = planFaults(seed, round, layout);
        expect(impossibleFaults(faults, layout)).toEqual([]);
        expect(faults.length).toBeGreaterThan(0);
        const machines = faults.flatMap(({ fault }) => machinesOf(fault));
        expect(new Set(machines).size).toBe(machines.length);
        expect(lengthOf(faults)).toBeLessThan(60_000);
      },
    ),
  );
});

test('faults and requests depend only on the seed and the round', () => {
  const options = { cast, machines: 5, servers: 3, lengthMs: 30_000, isLossRound: false };
  expect(planFaults(7, 3, world)).toEqual(planFaults(7, 3, world));
  expect(planFaults(7, 4, world)).not.toEqual(planFaults(7, 3, world));
  expect(planFaults(8, 3, world)).not.toEqual(planFaults(7, 3, world));
  expect(planRequests(7, 3, options)).toEqual(planRequests(7, 3, options));
  expect(planRequests(8, 3, options)).not.toEqual(planRequests(7, 3, options));
});

test.each([
  ['own-etcd', 28, world],
  ['installed', 27, installed],
])('a few hundred rounds of the shape %s have its %i kinds of faults', (_, count, layout) => {
  const rounds = Array.from({ length: 600 }, (_, round) => planFaults(1, round, layout));
  expect(new Set(rounds.flat().map(({ fault }) => fault.kind)).size).toBe(count);
});

test('seven rounds of the scenario network are possible, and have all its faults', async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const rounds = Array.from({ length: 7 }, (_, i) => planNetwork(seed, i + 1, installed));
      expect(rounds.flatMap((faults) => impossibleFaults(faults, installed))).toEqual([]);
      expect(new Set(rounds.map(([first]) => first?.fault.kind))).toEqual(
        new Set([...hostingFaults, 'partition']),
      );
    }),
  );
});

test('every fourth round is an undisturbed loss, and so is every round of lost-server', async () => {
  await fc.assert(
    fc.property(fc.nat(), fc.nat(250), (seed, n) => {
      expect(isLossRound(planFaults(seed, 4 * n + 2, installed))).toBe(true);
      expect(isLossRound(planFaults(seed, 4 * n + 2, world))).toBe(true);
      expect(isLossRound(planLostServer(seed, n))).toBe(true);
    }),
  );
});

test('in such a round, requests leave the machines and most units alone', () => {
  const outline = { cast, machines: 5, servers: 3, lengthMs: 30_000, isLossRound: true };
  const requests = Array.from({ length: 20 }, (_, round) => planRequests(1, round, outline)).flat(
    2,
  );
  const targets = new Set(requests.map(({ wish }) => ('machine' in wish ? 'machine' : wish.unit)));
  expect(targets).toEqual(
    new Set(cast.filter(({ asked }) => asked === 'everything').map(({ name }) => name)),
  );
});

test('faults that a shape cannot have are reported', () => {
  const faults = [
    { atMs: 0, fault: { kind: 'etcd-cut' as const, member: 1, forMs: 1 } },
    { atMs: 0, fault: { kind: 'etcd-kill' as const, member: 2, forMs: 1 } },
    { atMs: 0, fault: { kind: 'hang' as const, machine: 2, forMs: 1 } },
  ];
  expect(impossibleFaults(faults, world)).toEqual([]);
  expect(impossibleFaults(faults, installed)).toEqual([
    'etcd-cut: a member of etcd has the cable of its server',
    'etcd-kill: its server may have hang in the same round',
  ]);
  expect(impossibleFaults([{ atMs: 0, fault: { kind: 'leader-cut', forMs: 1 } }], world)).toEqual([
    'leader-cut: no machine runs a member of etcd; use --shape installed',
  ]);
});

test('machines without soft reboots get none', () => {
  const old = { ...world, hasSoftReboot: false };
  const faults = Array.from({ length: 400 }, (_, round) => planFaults(1, round, old)).flat();
  expect(faults.filter(({ fault }) => fault.kind === 'soft-reboot')).toEqual([]);
  const asked = [{ atMs: 0, fault: { kind: 'soft-reboot' as const, machine: 1 } }];
  expect(impossibleFaults(asked, old)).toHaveLength(1);
});

test('faults of machines and members that do not exist are reported', () => {
  const faults = [
    { atMs: 0, fault: { kind: 'cut' as const, machine: 6, forMs: 1 } },
    { atMs: 0, fault: { kind: 'etcd-kill' as const, member: 4, forMs: 1 } },
    { atMs: 0, fault: { kind: 'link-slow' as const, machine: 1, forMs: 1 } },
  ];
  expect(impossibleFaults(faults, world)).toEqual([
    'cut: there is no machine 6',
    'etcd-kill: etcd has no member 4',
    'link-slow: machine 1 does not reach etcd through the proxy',
  ]);
});

test('requests for machines and units that do not exist are reported', () => {
  const wishes = [
    { wish: { action: 'start', unit: 'chaos-keep-1.service' }, via: 5 },
    { wish: { action: 'stop', unit: 'other.service' }, via: 6 },
    { wish: { action: 'metadata', machine: 0, key: 'colour', value: 'red' }, via: 1 },
  ] as const;
  const asked = wishes.map((each) => ({ ...each, atMs: 0, by: 'api' as const }));
  expect(impossibleRequests(asked, { cast, machines: 5 })).toEqual([
    'stop: there is no machine 6',
    'stop: there is no unit other.service',
    'metadata: there is no machine 0',
  ]);
});

test('each six rounds of the scenario recovery have all operations, and no machine has two faults', async () => {
  await fc.assert(
    fc.property(fc.nat(), fc.nat(100), (seed, first) => {
      const rounds = [1, 2, 3, 4, 5, 6].map((i) => planRecovery(seed, first + i, installed));
      expect(rounds.flat().map(({ fault }) => fault.kind)).toEqual(
        expect.arrayContaining(['maintenance', 'restore', 'replace-server', 'recover']),
      );
      for (const faults of rounds) {
        expect(impossibleFaults(faults, installed)).toEqual([]);
        const machines = faults.flatMap(({ fault }) =>
          'cutOff' in fault ? fault.cutOff : machinesOf(fault),
        );
        expect(new Set(machines).size).toBe(machines.length);
      }
    }),
  );
});
