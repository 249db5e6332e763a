// needs: etcd
import { setLimits } from '@muster/control/limits/write-limits';
import { applyProject } from '@muster/control/projects/apply-project';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { MusterError } from '@muster/core/runtime/errors';
import { EtcdStore } from '@muster/registry/etcd/etcd-store';
import { MemoryIdentityStore } from '@muster/registry/fake-registry';
import { openRegistry } from '@muster/registry/registry';
import type { Registry } from '@muster/registry/registry';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { Scheduler } from '@muster/scheduler/leader/scheduler';
import { Random } from '@muster/sim/random';
import { silentLog } from '../../../../registry/src/fake-registry.ts';
import { createKeyBuilder } from '../../../../registry/src/records/keys.ts';
import { realClock } from '../../../../registry/src/store/real-clock.ts';
import { get } from '../../../../registry/src/store/store.ts';
import { startEtcd } from '../../../../registry/src/testing/etcd.ts';
import type { TestEtcd } from '../../../../registry/src/testing/etcd.ts';
import { until } from '../../../../registry/src/testing/fixture.ts';
import { ClusterRecordCache } from '../../../../registry/src/view/cluster-model.ts';

jest.setTimeout(180_000);

const gib = 1024 ** 3;
const [clock, log, keys] = [realClock(), silentLog(), createKeyBuilder('/muster')];
let etcd: TestEtcd;
let store: EtcdStore;
let servers: Registry[];

beforeAll(async () => {
  etcd = await startEtcd();
  const endpoints = [etcd.endpoint];
  store = new EtcdStore({ endpoints });
  servers = ['1', '2', '3'].map((machineId) =>
    openRegistry({
      endpoints,
      prefix: '/muster',
      machineId,
      clock,
      log,
      knownStore: new MemoryIdentityStore(),
    }),
  );
});

afterAll(async () => {
  await Promise.all([store.close(), ...servers.map((server) => server.close())]);
  await etcd.stop();
});

const writerOn = ({ units }: Registry) => ({
  units,
  explainer: createExplainer(),
  origin: { by: 'ci' },
  clock,
});
const quotaOf = (gibs: number, cpus = 9, units = 9) => ({
  memoryBytes: gibs * gib,
  milliCpus: cpus * 1000,
  units,
});
const sums = ['memoryBytes', 'milliCpus', 'units'] as const;

function unit(name: string, gibs: number) {
  const file = `[Service]\nExecStart=/bin/web\nMemoryMax=${gibs}G\nCPUQuota=${5 - gibs}00%\n`;
  return { name: `${name}.service`, file, desiredState: 'inactive' } as const;
}

async function snapshotAt(at?: number): Promise<ClusterSnapshot> {
  const { gets, revision } = await store.txn({
    success: [get(keys.all, at === undefined ? {} : { revision: at })],
  });
  const model = new ClusterRecordCache(keys);
  model.apply(gets.flatMap((page) => page.keys).map((stored) => ({ key: stored.key, stored })));
  return model.snapshot(at ?? revision, '');
}

/** Adds up the stored and the wanted units without the code under test. */
function sumIn(snapshot: ClusterSnapshot, sum: (typeof sums)[number]): number {
  const project = snapshot.projects.get('shop');
  const wanted = project && currentProjectRevision(snapshot, project);
  const most = new Map<string, number>();
  for (const [name, { hash }] of [...snapshot.units, ...(wanted?.units ?? [])]) {
    const gibs = Number(/MemoryMax=(\d)G/.exec(snapshot.files.get(hash) ?? '')?.[1]);
    most.set(name, Math.max(quotaOf(gibs, 5 - gibs, 1)[sum], most.get(name) ?? 0));
  }
  return [...most.values()].reduce((total, amount) => total + amount, 0);
}

async function act(random: Random, server: Registry): Promise<void> {
  for (let step = 0; step < 4; step += 1) {
    const units = ['a', random.pick(['b', 'c'])].map((id) =>
      unit(`shop-${id}`, 1 + random.below(4)),
    );
    const request = { ...(random.chance(0.3) ? { undo: 0 } : { units }), prune: true };
    const work = random.chance(0.3)
      ? setLimits(
          writerOn(server),
          'shop',
          quotaOf(3 + random.below(7), 5 + random.below(5), 2 + random.below(2)),
        )
      : applyProject(writerOn(server), 'shop', request);
    await work.catch((error: unknown) => {
      if (!(error instanceof MusterError)) throw error;
    });
  }
}

test('applies, undos, new limits and new leaders never raise a sum above the quota', async () => {
  const random = new Random(38);
  const first = writerOn(random.pick(servers));
  const { revision: start } = await setLimits(first, 'shop', quotaOf(6));
  await applyProject(first, 'shop', { units: [unit('shop-a', 1)] });
  for (const [term, leader] of servers.entries()) {
    const leading = new AbortController();
    const led = new Scheduler({
      campaign: leader.campaign({ machine: `${term}`, apiUrl: null, ttlSeconds: 3 }),
      openView: () => leader.units.cluster(),
      contact: leader.contact,
      leases: leader.leases,
      clock,
      log,
      machineTtlMs: 0,
      compactMs: null,
    }).run(leading.signal);
    try {
      await until('a leader that has written units', async () => {
        const snapshot = await snapshotAt();
        return snapshot.leader?.machine === `${term}` && snapshot.units.size > 0;
      });
      await Promise.all(servers.map((server, i) => act(random.fork(`${term} ${i}`), server)));
    } finally {
      leading.abort();
      await led;
    }
  }
  const { revision: end } = await snapshotAt();
  // An apply is decided on some state since the last write of the project's record.
  const granted = quotaOf(0, 0, 0);
  for (let revision = start; revision <= end; revision += 1) {
    const snapshot = await snapshotAt(revision);
    for (const sum of sums) {
      const quota = snapshot.limits.get('shop')?.[sum] ?? 0;
      expect(sumIn(snapshot, sum)).toBeLessThanOrEqual(Math.max(quota, granted[sum]));
      if (snapshot.projects.get('shop')?.modRevision === revision)
        granted[sum] = sumIn(snapshot, sum);
    }
  }
});

test('an apply is decided anew if limits come between its check and its write', async () => {
  const writer = writerOn(new Random(1).pick(servers));
  const { projects } = writer.units;
  const storeFiles = projects.storeFiles.bind(projects);
  projects.storeFiles = async (files) => {
    projects.storeFiles = storeFiles;
    await setLimits(writer, 'bank', quotaOf(1));
    await storeFiles(files);
  };
  await expect(applyProject(writer, 'bank', { units: [unit('bank-a', 2)] })).rejects.toThrow(
    'its quota is 1G',
  );
});
