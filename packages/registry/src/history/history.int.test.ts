// needs: etcd
// suite: nightly
import type { ChangeBatch } from '@muster/core/interfaces/history';
import type { Revision } from '@muster/core/model/unit';
import { EtcdStore } from '../etcd/etcd-store.ts';
import { encodeUnit } from '../records/codec.ts';
import { MemoryIdentityStore, silentLog } from '../fake-registry.ts';
import { realClock } from '../store/real-clock.ts';
import { createKeyBuilder } from '../records/keys.ts';
import { openRegistry } from '../registry.ts';
import type { Registry } from '../registry.ts';
import type { Put } from '../store/store.ts';
import { startEtcd } from '../testing/etcd.ts';
import type { TestEtcd } from '../testing/etcd.ts';
import { hashOf, until } from '../testing/fixture.ts';
import { startProxy } from '../testing/proxy.ts';
import type { TestProxy } from '../testing/proxy.ts';

const keys = createKeyBuilder('/muster');
const perTransaction = 100;

let etcd: TestEtcd;
let proxy: TestProxy;
/** A connection that does not use the proxy. */
let direct: EtcdStore;
let registry: Registry;
let stopping: AbortController;

beforeEach(async () => {
  etcd = await startEtcd({ listen: 'tcp' });
  proxy = await startProxy(etcd.endpoint);
  direct = new EtcdStore({ endpoints: [etcd.endpoint] });
  stopping = new AbortController();
  registry = openRegistry({
    endpoints: [proxy.endpoint],
    prefix: '/muster',
    machineId: 'm1',
    clock: realClock(),
    log: silentLog(),
    knownStore: new MemoryIdentityStore(),
  });
  await registry.units.units([]);
}, 30_000);

afterEach(async () => {
  stopping.abort();
  await registry.close();
  await direct.close();
  await proxy.close();
  await etcd.stop();
});

/** Writes transactions that each change 100 units. @returns the revisions of the transactions */
async function transactions(count: number, valueSize: number): Promise<Revision[]> {
  const revisions: Revision[] = [];
  for (let round = 0; round < count; round += 1) {
    const success = Array.from({ length: perTransaction }, (_, i): Put => {
      const set = {
        hash: hashOf('a'),
        file: '',
        desiredState: 'launched',
        restarts: round,
        origin: { by: 'x'.repeat(valueSize) },
      } as const;
      return { type: 'put', key: keys.unit(`u${i}`), value: encodeUnit(set, 'n'), lease: null };
    });
    revisions.push((await direct.txn({ success })).revision);
  }
  return revisions;
}

async function open(after: Revision): Promise<AsyncIterable<ChangeBatch>> {
  const { signal } = stopping;
  return (await registry.units.history.open({ after, follow: false, signal })).batches;
}

/** Checks that the batch contains a whole transaction with the previous records. */
function expectWhole({ changes }: ChangeBatch): void {
  expect(changes.map(({ index }) => index)).toEqual(
    Array.from({ length: perTransaction }, (_, i) => i),
  );
  const odd = changes.filter((change) => {
    if (change.type !== 'unit' || change.after === null) return true;
    const { before, after } = change;
    return after.restarts !== (before === null ? 0 : before.restarts + 1);
  });
  expect(odd).toEqual([]);
}

test('if the connection is cut repeatedly, every transaction still arrives complete and exactly once', async () => {
  // Together the events exceed the maximum size of a message (1.5 MiB), and the previous records
  // double that.
  const revisions = await transactions(60, 1000);
  let bytes = 150_000;
  for (const seed of [3, 5, 7, 11, 13, 17]) {
    const after = (revisions[0] ?? 0) - 1;
    const seen: Revision[] = [];
    let cuts = 0;
    for await (const batch of await open(after)) {
      expectWhole(batch);
      seen.push(batch.revision);
      if (seen.length % seed === 0) {
        bytes = (bytes * 31 + seed) % 1_000_000;
        proxy.cutAfter(bytes);
        cuts += 1;
      }
    }
    expect(cuts).toBeGreaterThan(2);
    expect(seen).toEqual(revisions);
  }
}, 120_000);

test('a slow reader slows etcd down instead of filling the memory', async () => {
  const revisions = await transactions(300, 2000);
  const before = proxy.received();
  const batches = (await open((revisions[0] ?? 0) - 1))[Symbol.asyncIterator]();
  await batches.next();
  let last = -1;
  await until('no more to come', async () => {
    if (proxy.received() === last) return true;
    last = proxy.received();
    await new Promise((resolve) => setTimeout(resolve, 500));
    return false;
  });
  const held = last - before;
  let count = 1;
  for (let next = await batches.next(); next.done !== true; next = await batches.next()) count += 1;
  expect(count).toBe(300);
  const whole = proxy.received() - before;
  expect(whole).toBeGreaterThan(120_000_000);
  // gRPC buffers 16 messages of up to 1.5 MiB before it slows etcd down. Sockets buffer some more.
  expect(held).toBeLessThan(60_000_000);
}, 60_000);

test('after etcd was killed and restarted, the reader continues where it was', async () => {
  const revisions = await transactions(30, 1000);
  const seen: Revision[] = [];
  for await (const batch of await open((revisions[0] ?? 0) - 1)) {
    expectWhole(batch);
    seen.push(batch.revision);
    if (seen.length === 10) {
      await etcd.kill();
      await etcd.start();
    }
  }
  expect(seen).toEqual(revisions);
}, 60_000);
