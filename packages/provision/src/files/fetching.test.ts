import { getEventListeners } from 'node:events';
import { selectedFiles } from '@muster/core/files/selection';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { hour, minute, BundleCluster, bundleOf } from '../testing/bundle-cluster.ts';
import { TransferRateMonitor } from './bundle-fetch.ts';

const shop = bundleOf('shop', [1_000_000, 1_000_000, 1_000_000]);
let cluster: BundleCluster;
const wait = (ms: number): Promise<void> => cluster.clock.advance(ms);
const filesOfLastStream = (): string[] =>
  cluster.streams.slice(-1).flatMap((s) => selectedFiles(shop, s.selection).map((f) => f.path));

beforeEach(() => {
  cluster = new BundleCluster();
  cluster.keep('k');
  cluster.record(shop);
});

afterEach(() => cluster.close());

describe('a bundle for a unit', () => {
  test('comes from a replica, once for all who ask, and is announced', async () => {
    const [k, , w] = [
      await cluster.add('k', shop),
      await cluster.add('o', shop),
      await cluster.add('w'),
    ];
    k.bytesPerSecond = 1_000_000;
    const first = w.provide(shop);
    await wait(1500);
    const second = w.provide(shop);
    await wait(0);
    expect([first.bytes, second.bytes, cluster.holders(shop)]).toEqual([1e6, 1e6, ['k', 'o']]);
    await wait(2000);
    expect([first.end, second.end, cluster.routes()]).toEqual(['whole', 'whole', ['k>w']]);
    expect(cluster.holders(shop)).toEqual(['k', 'o', 'w']);
  });

  test('is fetched for as long as somebody waits, and whole files do not come again', async () => {
    const [k, w] = [await cluster.add('k', shop), await cluster.add('w')];
    k.bytesPerSecond = 1_000_000;
    const [a, b] = [new AbortController(), new AbortController()];
    const waits = [w.provide(shop, a.signal), w.provide(shop, b.signal)];
    await wait(500);
    a.abort();
    await wait(1000);
    expect(waits.map(({ end }) => end)).toEqual(['aborted', 'waits']);
    b.abort();
    await wait(minute);
    expect(w.store.has(shop.digest)).toBe(false);
    const again = w.provide(shop);
    await wait(3000);
    expect([again.end, filesOfLastStream()]).toEqual(['whole', ['f1', 'f2']]);
  });

  test('needs no etcd if it is on the disk, and is unavailable without etcd otherwise', async () => {
    cluster.etcd.outage(true);
    const w = await cluster.add('w', shop);
    const waits = [w.provide(shop), w.provide(bundleOf('other'))];
    await wait(0);
    expect(waits.map(({ end }) => end)).toEqual(['whole', 'files-unavailable']);
  });

  test.each([
    ['dead', Infinity, 0, ['f0', 'f1', 'f2']],
    ['hung', Infinity, 5500, ['f0', 'f1', 'f2']],
    ['busy', Infinity, 0, ['f0', 'f1', 'f2']],
    ['lying', Infinity, 0, ['f1', 'f2']],
    ['honest', 90_000, 5500, ['f0', 'f1', 'f2']],
  ] as const)(
    'comes from a worker if the replica is %s at %d B/s',
    async (manner, rate, ms, files) => {
      Object.assign(await cluster.add('k', shop), { manner, bytesPerSecond: rate });
      await cluster.add('o', shop);
      const seen = (await cluster.add('w')).provide(shop);
      await wait(ms);
      expect([seen.end, cluster.routes().at(-1), filesOfLastStream()]).toEqual([
        'whole',
        'o>w',
        files,
      ]);
    },
  );

  test.each([
    [110_000, 1],
    [50_000, 2],
  ])('comes from the only replica at %d B/s, in %d streams', async (rate, streams) => {
    (await cluster.add('k', shop)).bytesPerSecond = rate;
    const seen = (await cluster.add('w')).provide(shop);
    await wait(2 * minute);
    expect([seen.end, cluster.streams.length]).toEqual(['whole', streams]);
  });

  test('is unavailable if all holders fail, and a change says when to try again', async () => {
    (await cluster.add('k', shop)).manner = 'dead';
    (await cluster.add('o', shop)).bytesPerSecond = 50_000;
    const w = await cluster.add('w');
    const seen = w.provide(shop);
    await wait(5500);
    expect([seen.end, seen.message]).toEqual(['files-unavailable', 'no machine with it answers']);
    const listener = jest.fn();
    w.process.bundles.onChange(listener);
    cluster.record(shop);
    await wait(0);
    expect(listener).toHaveBeenCalled();
  });

  test('is waited for while a replica is busy, but not for ever because a worker says so', async () => {
    const [k, o] = [await cluster.add('k', shop), await cluster.add('o', shop)];
    const w = await cluster.add('w');
    [k.manner, o.manner] = ['dead', 'busy'];
    const first = w.provide(shop);
    await wait(3 * minute);
    k.manner = 'busy';
    const second = w.provide(shop);
    await wait(10 * minute);
    k.manner = 'honest';
    await wait(5000);
    expect([first.end, second.end]).toEqual(['files-unavailable', 'whole']);
  });

  test('twenty machines fetch some of it from each other', async () => {
    cluster.keep('k', 'l', 'm');
    for (const id of ['k', 'l', 'm']) await cluster.add(id, shop);
    const workers = [];
    for (let n = 0; n < 20; n += 1) workers.push(await cluster.add(`w${n}`));
    for (const machine of cluster.machines.values()) machine.bytesPerSecond = 10_000_000;
    const waits = workers.map((worker) => worker.provide(shop));
    await wait(5000);
    expect(waits.map(({ end }) => end)).toEqual(workers.map(() => 'whole'));
    expect(cluster.streams).toHaveLength(20);
    expect(cluster.routes().filter((route) => route.startsWith('w')).length).toBeGreaterThan(4);
  });

  test('the only holder is found among many machines', async () => {
    for (let n = 0; n < 70; n += 1) await cluster.add(`m${n}`, ...(n === 9 ? [shop] : []));
    const waits = [...cluster.machines.values()].slice(0, 4).map((each) => each.provide(shop));
    await wait(0);
    expect(waits.map(({ end }) => end)).toEqual(['whole', 'whole', 'whole', 'whole']);
  });
});

test('a holder is not blamed for the time that the disk takes', async () => {
  const clock = new VirtualClock({ turns: 1 });
  const { signal } = new AbortController();
  const watch = new TransferRateMonitor({ bytes: 500_000, ms: 5000 }, clock, signal);
  const chunks = watch.stream(
    (async function* () {
      yield new Uint8Array(1);
      await clock.sleep(hour, signal);
    })(),
  );
  await chunks.next();
  await clock.advance(minute);
  expect(watch.signal.aborted).toBe(false);
  void chunks.next();
  await clock.advance(5500);
  expect([watch.signal.aborted, watch.isTooSlow]).toEqual([true, true]);
});

describe('a replica', () => {
  test('fetches an upload at once, while it is busy with a backlog', async () => {
    const backlog = ['a', 'b', 'c'].map((name) => bundleOf(name, [100_000_000]));
    const k = await cluster.add('k', shop, ...backlog);
    k.bytesPerSecond = 1_000_000;
    for (const bundle of backlog) cluster.record(bundle);
    cluster.keep('k', 'l');
    await cluster.add('l', shop);
    expect(cluster.streams).toHaveLength(2);
    const upload = bundleOf('upload');
    // The record may come before the copy.
    k.beforeCopyWrite = () => cluster.clock.sleep(minute, new AbortController().signal);
    k.store.put(upload);
    cluster.record(upload, false);
    await wait(100);
    expect(cluster.holders(upload)).toEqual(['l']);
  });

  test('that lacks many bundles stays below the listeners of which Node warns, and stops', async () => {
    const bundles = Array.from({ length: 12 }, (_, i) => bundleOf(`lost ${i}`));
    for (const bundle of bundles) cluster.record(bundle);
    const k = await cluster.add('k', shop);
    await wait(10 * minute);
    expect(getEventListeners(k.signal, 'abort').length).toBeLessThan(10);
    const large = bundleOf('large', [10_000_000]);
    (await cluster.add('w', large)).bytesPerSecond = 1_000_000;
    cluster.record(large, false);
    await wait(2000);
    k.stopBundles();
    await wait(minute);
    expect([cluster.routes(), k.store.has(large.digest)]).toEqual([['w>k'], false]);
  });

  test('that replaces a lost one fetches from a worker, when that returns', async () => {
    const w = await cluster.add('w', shop);
    w.manner = 'dead';
    await cluster.add('l');
    cluster.keep('l');
    await wait(5 * minute);
    expect(cluster.holders(shop)).toEqual(['w']);
    w.manner = 'honest';
    await wait(30_000);
    expect(cluster.holders(shop)).toEqual(['w', 'l']);
  });

  test('says that it is full, also after it was replaced, until all bundles would fit', async () => {
    await cluster.add('k', shop);
    const l = await cluster.add('l');
    l.store.capacity = 2_000_000;
    cluster.keep('k', 'l');
    await wait(0);
    expect(l.lacksRoom).toBe(true);
    cluster.keep('k');
    await wait(hour);
    expect(l.lacksRoom).toBe(true);
    l.store.capacity = 4_000_000;
    await wait(10 * minute);
    expect([l.lacksRoom, cluster.holders(shop)]).toEqual([false, ['k']]);
  });
});

describe('the copies in etcd', () => {
  test('return with a new lease', async () => {
    const w = await cluster.add('w', shop);
    cluster.etcd.expireLease('w');
    expect(cluster.holders(shop)).toEqual([]);
    w.process.registry.presence.doubt();
    await wait(1000);
    expect(cluster.holders(shop)).toEqual(['w']);
  });

  test.each(['runs', 'is stopped'])('go if the store is emptied while musterd %s', async (when) => {
    const k = await cluster.add('k', shop);
    if (when !== 'runs') await k.stop();
    k.store.wipe();
    await (when === 'runs' ? wait(10_000) : k.start());
    expect(cluster.holders(shop)).toEqual([]);
  });

  test('are no condition for units or the presence while etcd refuses them', async () => {
    await cluster.add('k', shop);
    const w = await cluster.add('w');
    const { contact, agent } = w.process.registry;
    const before = [contact.unbrokenSince(), agent.session()];
    w.beforeCopyWrite = () => {
      throw new StoreUnavailableError('etcdserver: permission denied');
    };
    const seen = w.provide(shop);
    await wait(minute);
    expect([seen.end, contact.unbrokenSince(), agent.session()]).toEqual(['whole', ...before]);
    w.beforeCopyWrite = () => undefined;
    await wait(5000);
    expect(cluster.holders(shop)).toEqual(['k', 'w']);
  });
});

describe('damage', () => {
  test('that a sender finds is withdrawn and repaired', async () => {
    const [k, o] = [await cluster.add('k', shop), await cluster.add('o', shop)];
    const w = await cluster.add('w');
    k.store.rot(shop.digest);
    o.bytesPerSecond = 1_000_000;
    const seen = w.provide(shop);
    await wait(500);
    expect(cluster.holders(shop)).toEqual(['o']);
    await wait(5000);
    expect([seen.end, cluster.holders(shop)]).toEqual(['whole', ['k', 'o', 'w']]);
  });

  test('is found after a week, which counts across restarts', async () => {
    await cluster.add('k', shop);
    const w = await cluster.add('w', shop);
    w.uses.installed = [shop.digest];
    w.store.rot(shop.digest);
    for (let days = 0; days < 7; days += 1) {
      await cluster.survey(days === 0 ? 0 : 23 * hour);
      await w.stop();
      await w.start();
    }
    expect(cluster.streams).toEqual([]);
    await cluster.survey(23 * hour);
    expect([cluster.routes(), filesOfLastStream()]).toEqual([['k>w'], ['f0']]);
    expect(await w.store.list()).toEqual([shop.digest]);
  });

  test('in the only copy is read again, less and less often', async () => {
    const k = await cluster.add('k', shop);
    k.store.rot(shop.digest);
    await k.store.verify(shop.digest);
    let reads = 0;
    k.store.verify = async () => void (reads += 1);
    await wait(hour);
    const early = reads;
    await wait(hour);
    expect([early > 3, reads - early]).toEqual([true, 1]);
  });

  test('a worker whose store was emptied fetches what its unit files name', async () => {
    const other = bundleOf('other');
    cluster.record(other);
    await cluster.add('k', shop, other);
    const w = await cluster.add('w', shop, other);
    w.uses.installed = [shop.digest];
    w.store.wipe();
    await wait(10_000);
    expect(await w.store.list()).toEqual([shop.digest]);
  });
});

test('a cluster without files makes no requests for them at rest', async () => {
  cluster = new BundleCluster();
  cluster.keep('k');
  const [k, bare] = [await cluster.add('k'), await cluster.add('bare')];
  bare.stopBundles();
  await wait(minute);
  [k.transactions, bare.transactions] = [0, 0];
  await wait(2 * hour);
  expect(k.transactions).toBe(bare.transactions);
});
