// needs: etcd etcdctl
import type { EtcdIdentityRecord } from '@muster/core/interfaces/local-state';
import { StoreUntrustedError } from '@muster/core/runtime/errors';
import { EtcdStore } from './etcd/etcd-store.ts';
import { MemoryIdentityStore, silentLog } from './fake-registry.ts';
import { realClock } from './store/real-clock.ts';
import { openRegistry } from './registry.ts';
import type { Registry } from './registry.ts';
import { startEtcd } from './testing/etcd.ts';
import type { TestEtcd } from './testing/etcd.ts';
import { hashOf, placing, unitWrite, until } from './testing/fixture.ts';

let etcd: TestEtcd;
let open: Registry[];
beforeEach(async () => {
  open = [];
  etcd = await startEtcd({ listen: 'tcp' });
}, 30_000);
afterEach(async () => {
  await Promise.all(open.map((registry) => registry.close()));
  await etcd.stop();
});

function openAt(machineId: string, knownStore: MemoryIdentityStore): Registry {
  const common = { prefix: '/muster', clock: realClock(), log: silentLog() };
  const registry = openRegistry({ endpoints: [etcd.endpoint], machineId, knownStore, ...common });
  open.push(registry);
  return registry;
}

/** Assigns a new unit to machine `a` and waits until its agent sees that. */
async function assignUnit(registry: Registry, name: string): Promise<void> {
  const [written] = await registry.units.write([unitWrite(name)]);
  if (written?.type !== 'written') throw new Error(`${name} was not written`);
  const stop = new AbortController();
  const campaign = registry.campaign({ machine: 'a', apiUrl: null, ttlSeconds: 3 });
  const leadership = await campaign.lead(stop.signal);
  const from = { unitRevision: written.revision, placementRevision: 0 };
  await leadership?.commit([placing(name, 'a', from)]);
  await leadership?.resign();
  await until(`${name} to be known at a`, () => unitsAt(registry).includes(name));
}

function unitsAt(registry: Registry): readonly string[] {
  return registry.agent.snapshot().assignments.map(({ unit }) => unit);
}

/** Writes as another user of the same etcd until the store has passed this revision. */
async function writeUntil(revision: number): Promise<void> {
  const store = new EtcdStore({ endpoints: [etcd.endpoint] });
  const put = { type: 'put', key: '/elsewhere', value: 'x', lease: null } as const;
  try {
    while ((await store.txn({ success: [put] })).revision <= revision);
  } finally {
    await store.close();
  }
}

async function isDistrusted(registry: Registry): Promise<boolean> {
  const error = await registry.units.units([hashOf('0')]).then(
    () => null,
    (thrown: unknown) => thrown,
  );
  return error instanceof StoreUntrustedError;
}

/** Returns the record as release c0c6acb writes it. */
function withoutLog({ clusterId, revision }: EtcdIdentityRecord): EtcdIdentityRecord {
  return { clusterId, revision };
}

test('a restored store is not trusted, even if its revision is higher than before', async () => {
  const knownStore = new MemoryIdentityStore();
  const before = openAt('a', knownStore);
  await assignUnit(before, 'old.service');
  await etcd.backup();
  await assignUnit(before, 'new.service');
  await before.close();
  if (knownStore.known === null) throw new Error('the store was not noted');
  const { revision } = knownStore.known;
  await etcd.kill();
  await etcd.restore();
  await etcd.start();
  await writeUntil(revision + 100);

  const after = openAt('a', knownStore);
  expect(await isDistrusted(after)).toBe(true);
  expect(() => unitsAt(after)).toThrow(StoreUntrustedError);
  await after.close();
  // The store stays untrusted after a restart, until an operator accepts it.
  const again = openAt('a', knownStore);
  expect(await isDistrusted(again)).toBe(true);
  await again.close();
  knownStore.known = null;
  const accepted = openAt('a', knownStore);
  await until('what the store has to be known', () => unitsAt(accepted).length === 1);
  expect(unitsAt(accepted)).toEqual(['old.service']);
}, 60_000);

test('if the store is restored while musterd runs, the agent keeps its assignments and writes nothing', async () => {
  const knownStore = new MemoryIdentityStore();
  const registry = openAt('a', knownStore);
  await assignUnit(registry, 'old.service');
  await etcd.backup();
  await assignUnit(registry, 'new.service');
  const seen = new Set<string>();
  registry.agent.onChange(() => {
    try {
      seen.add(unitsAt(registry).join(' '));
    } catch (error) {
      if (!(error instanceof StoreUntrustedError)) throw error;
    }
  });
  await etcd.kill();
  await etcd.restore();
  await etcd.start();
  // A request may be the first call that reaches the restored store.
  await until('a request to be refused', () => isDistrusted(registry));
  await until('the agent to distrust the store', () => !registry.isTrusted());
  expect([...seen].filter((units) => !units.includes('new.service'))).toEqual([]);
}, 60_000);

test('an upgrade, a restart of etcd and a compaction do not count as a restore', async () => {
  const knownStore = new MemoryIdentityStore();
  const before = openAt('a', knownStore);
  await assignUnit(before, 'a.service');
  await before.close();
  if (knownStore.known === null) throw new Error('the store was not noted');
  knownStore.known = withoutLog(knownStore.known);
  const { revision } = knownStore.known;
  for (const change of [
    () => Promise.resolve(),
    () => writeUntil(revision + 50),
    () => compact(revision + 50),
    async () => {
      await etcd.kill();
      await etcd.start();
    },
  ]) {
    await change();
    const registry = openAt('a', knownStore);
    await until('the assignment to be known', () => unitsAt(registry).includes('a.service'));
    await registry.close();
    expect(knownStore.known).toMatchObject({ log: { surplus: expect.any(Number) } });
  }
}, 60_000);

async function compact(revision: number): Promise<void> {
  const store = new EtcdStore({ endpoints: [etcd.endpoint] });
  await store.compact(revision);
  await store.close();
}
