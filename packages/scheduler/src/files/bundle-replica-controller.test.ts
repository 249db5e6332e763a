import type { BundleReplicas } from '@muster/core/model/bundle';
import type { Machine } from '@muster/core/model/machine';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { PlannedCluster } from '../testing/planned-cluster.ts';
import { BundleReplicaController } from './bundle-replica-controller.ts';
import type { ReplicaOptions } from './bundle-replica-controller.ts';

const minute = 60_000;
const say = (): void => undefined;

/** Each machine has a disk of as many bytes as its number says. */
function scene(numbers: readonly number[], options: ReplicaOptions = {}) {
  const clock = new VirtualClock({ turns: 0 });
  const cluster = new PlannedCluster();
  const etcd = { since: -minute as number | null, writes: 0, isFull: false };
  let bundleReplicas: BundleReplicas | null = null;
  const updates = new BundleReplicaController({
    ...options,
    clock,
    log: { debug: say, info: say, warn: say, error: say },
    machineTtlMs: 8_000,
    contact: { unbrokenSince: () => etcd.since, answeredAt: () => null },
    leadership: {
      writeBundleReplicas: async (machines, expected) => {
        if (etcd.isFull) throw new Error('etcd is full');
        expect(expected).toBe(bundleReplicas?.modRevision ?? 0);
        etcd.writes += 1;
        bundleReplicas = { machines, modRevision: etcd.writes };
        return 'committed';
      },
    },
  });
  const join = (n: number, facts: Partial<Machine> = {}): void => {
    const id = `m${n}`;
    const machine = cluster.machine(id).capacity(id, { diskBytes: n }).machines.get(id);
    if (machine) cluster.machines.set(id, { ...machine, apiUrl: `https://${id}`, ...facts });
  };
  /** Makes a pass now, and later ones only at the times that are asked for. */
  const after = async (ms = 0): Promise<string> => {
    const end = clock.monotonic() + ms;
    for (;;) {
      const step = updates.decide({ ...cluster.snapshot(), bundleReplicas });
      await updates.write(step);
      const next = step.wakeAt ?? Infinity;
      await clock.advance(Math.min(next, end) - clock.monotonic());
      if (next > end) return bundleReplicas?.machines.join(' ') ?? '';
    }
  };
  const lose = (machine: string, marks: object): void => {
    cluster.machines.delete(machine);
    const loss = { machine, isForgotten: false, origin: { by: 'kim' }, modRevision: 1 };
    cluster.losses.set(machine, { ...loss, ...marks });
  };
  for (const n of numbers) join(n);
  return { cluster, clock, etcd, join, after, lose };
}

test('the three largest disks are picked, and stay when a larger one joins', async () => {
  const { join, after, etcd } = scene([1, 2, 3, 4]);
  expect(await after()).toBe('m2 m3 m4');
  join(9);
  expect(await after(60 * minute)).toBe('m2 m3 m4');
  expect(etcd.writes).toBe(1);
});

test.each<Partial<Machine>>([{ apiUrl: null }, { isRetiring: true }, { awaySince: 1 }])(
  'a machine with %j is not picked',
  async (facts) => {
    const { join, after } = scene([1]);
    join(2, facts);
    expect(await after()).toBe('m1');
  },
);

test('only a machine that is alone needs no TCP address', async () => {
  const { cluster, join, after } = scene([]);
  join(1, { apiUrl: null });
  expect(await after()).toBe('m1');
  join(2);
  expect(await after()).toBe('m2');
  cluster.machines.delete('m2');
  expect(await after(minute)).toBe('m2');
});

test.each<Partial<Machine>>([{ lacksRoomForTrees: true }, { isRetiring: true }])(
  'a replica with %j stays until there is a better one',
  async (facts) => {
    const { join, after } = scene([2, 3, 4]);
    await after();
    join(4, facts);
    join(9, { lacksRoomForTrees: true });
    expect(await after()).toBe('m2 m3 m4');
    join(1);
    expect(await after()).toBe('m1 m2 m3');
  },
);

test('a lost replica is replaced at once, a forgotten one dropped, and one that reboots kept', async () => {
  const { after, lose } = scene([1, 2, 3, 4]);
  await after();
  lose('m4', { hasShutDown: true });
  expect(await after(minute)).toBe('m2 m3 m4');
  lose('m3', {});
  expect(await after()).toBe('m1 m2 m4');
  lose('m2', {});
  expect(await after()).toBe('m1 m2 m4');
  lose('m2', { isForgotten: true });
  expect(await after()).toBe('m1 m4');
});

test('an absence counts for ten minutes in which etcd answers', async () => {
  const { cluster, clock, etcd, after } = scene([1, 2, 3, 4]);
  await after();
  cluster.machines.delete('m4');
  expect(await after(9 * minute)).toBe('m2 m3 m4');
  etcd.since = null;
  expect(await after(60 * minute)).toBe('m2 m3 m4');
  etcd.since = clock.monotonic();
  expect(await after(10 * minute)).toBe('m2 m3 m4');
  expect(await after(minute)).toBe('m1 m2 m3');
});

test("with muster's own etcd, all present servers are replicas, and no worker", async () => {
  let servers: readonly string[] | null = null;
  const { cluster, join, after } = scene([1, 2, 3, 4, 9], { servers: () => servers });
  expect(await after(minute)).toBe('');
  servers = ['m4', 'm3', 'm2', 'm1', 'm5'];
  expect(await after()).toBe('m1 m2 m3 m4');
  cluster.machines.delete('m1');
  cluster.machines.delete('m2');
  expect(await after(9 * minute)).toBe('m1 m2 m3 m4');
  expect(await after(2 * minute)).toBe('m3 m4');
  join(1);
  servers = ['m1', 'm2', 'm3'];
  expect(await after()).toBe('m1 m3');
});

test('a write that fails is repeated', async () => {
  const { etcd, after } = scene([1]);
  etcd.isFull = true;
  expect(await after(minute)).toBe('');
  etcd.isFull = false;
  expect(await after(minute)).toBe('m1');
});
