import type { Manifest } from '@muster/core/files/manifest';
import { buildSelection } from '@muster/core/files/selection';
import { MemoryBundleStore } from '@muster/files/store/memory-bundle-store';
import { day, hour, minute, BundleCluster, bundleOf } from '../testing/bundle-cluster.ts';
import type { BundleMachine } from '../testing/bundle-cluster.ts';

const [shop, next] = [bundleOf('shop'), bundleOf('next')];
const { signal } = new AbortController();
let cluster: BundleCluster;
let k: BundleMachine;
let w: BundleMachine;

const upload = (to: BundleMachine, bundle: Manifest): Promise<void> => {
  const all = buildSelection(bundle, () => true);
  const open = async () => MemoryBundleStore.stream(bundle, all);
  return to.process.bundles.served.add(bundle, open, { signal });
};

/** Both replicas and the worker have the bundle, and have found that out just now. */
beforeEach(async () => {
  cluster = new BundleCluster();
  cluster.keep('k', 'l');
  cluster.record(shop);
  [k, , w] = [
    await cluster.add('k', shop),
    await cluster.add('l', shop),
    await cluster.add('w', shop),
  ];
  await cluster.survey();
});

afterEach(() => cluster.close());

test('a spare copy goes after a day, withdrawn first, and its files a day later', async () => {
  await cluster.survey(21 * hour);
  expect(cluster.holders(shop)).toEqual(['k', 'l', 'w']);
  const atWithdrawal: boolean[] = [];
  w.beforeCopyWrite = () => void atWithdrawal.push(w.store.has(shop.digest));
  w.store.capacity = 1000;
  await cluster.survey(2 * hour);
  expect([cluster.holders(shop), w.store.has(shop.digest)]).toEqual([['k', 'l'], false]);
  expect([atWithdrawal, w.store.roomBytes()]).toEqual([[true], 0]);
  await cluster.clock.jump(day + 6 * hour);
  expect(w.store.roomBytes()).toBe(1000);
});

test('a spare copy stays while the clock is not trusted', async () => {
  cluster.clock.isTrusted = () => false;
  await cluster.survey(70 * day);
  expect(w.store.has(shop.digest)).toBe(true);
  cluster.clock.isTrusted = () => true;
  await cluster.survey();
  expect(w.store.has(shop.digest)).toBe(false);
});

test('a replica removes only a bundle without a record', async () => {
  k.store.put(next);
  await cluster.survey();
  await cluster.survey(day);
  expect(await k.store.list()).toEqual([shop.digest]);
});

test('the day counts across restarts', async () => {
  for (let halves = 0; halves < 2; halves += 1) {
    expect(w.store.has(shop.digest)).toBe(true);
    await w.stop();
    await w.start();
    await cluster.survey(12 * hour);
  }
  expect(w.store.has(shop.digest)).toBe(false);
});

test.each(['assigned', 'installed', 'mounted'] as const)(
  'a bundle stays while it is %s, and for a day after that',
  async (kind) => {
    w.uses[kind] = [shop.digest];
    await cluster.survey(day);
    w.uses[kind] = [];
    await cluster.survey(day);
    await cluster.survey(20 * hour);
    expect(w.store.has(shop.digest)).toBe(true);
    await cluster.survey(4 * hour);
    expect(w.store.has(shop.digest)).toBe(false);
  },
);

test('a unit that came and went between two looks begins the day anew', async () => {
  w.provide(shop);
  await cluster.clock.advance(0);
  await cluster.survey(day);
  expect(w.store.has(shop.digest)).toBe(true);
});

test.each<[string, () => unknown]>([
  ['a keeper is absent', () => k.stop().then(() => cluster.etcd.expireLease('k'))],
  ['a keeper is stopped', () => k.process.registry.presence.park(600)],
  [
    'a keeper lacks it',
    () => (k.store.wipe(), (k.store.capacity = 0), cluster.clock.advance(10_000)),
  ],
  ['there are no keepers', () => cluster.keep()],
  ['the keepers do not parse', () => cluster.etcd.put('/muster/keepers', '{')],
  ['another tree does not parse', () => cluster.etcd.put(`/muster/tree/${next.digest}`, '{')],
  ['etcd is silent', () => cluster.etcd.outage(true)],
  ['etcd was wiped', () => cluster.etcd.wipe()],
  ['the assignments cannot be read', () => (w.uses.assigned = new Error('EIO'))],
  ['the mounts cannot be read', () => (w.uses.mounted = new Error('EIO'))],
])('nothing is removed if %s, even on a full disk', async (_, cause) => {
  await cause();
  await cluster.survey(day);
  w.store.capacity = 0;
  await cluster.survey(day);
  expect(w.store.has(shop.digest)).toBe(true);
});

describe('in the moment of the withdrawal', () => {
  const once = (machine: BundleMachine, act: () => unknown): void => {
    machine.beforeCopyWrite = async () => {
      machine.beforeCopyWrite = () => undefined;
      await act();
    };
  };

  test.each<[string, () => unknown]>([
    ['the machine becomes a keeper', () => cluster.keep('w')],
    ['a keeper is lost', () => k.stop().then(() => cluster.etcd.expireLease('k'))],
    ['a unit asks for the tree', () => w.provide(shop)],
  ])('%s, and the copy stays', async (_, act) => {
    const onChange = jest.fn();
    w.store.onChange(onChange);
    once(w, act);
    await cluster.survey(day);
    expect([w.store.has(shop.digest), cluster.holders(shop).at(-1)]).toEqual([true, 'w']);
    expect(onChange).not.toHaveBeenCalled();
  });

  test('the bundle is sent again, and the replica still has it when it writes the record', async () => {
    k.store.put(next);
    await cluster.survey();
    once(k, () => void upload(k, next));
    await cluster.survey(day);
    expect(cluster.holders(next)).toEqual(['k']);
  });
});

describe('a machine that needs the room', () => {
  beforeEach(async () => {
    k.store.put(next);
    cluster.record(next);
    w.store.capacity = 1500;
    await cluster.clock.advance(1000);
  });

  test('removes a spare copy at once', async () => {
    const seen = w.provide(next);
    await cluster.clock.advance(0);
    expect([seen.end, await w.store.list()]).toEqual(['whole', [next.digest]]);
  });

  test.each<[string, () => unknown]>([
    ['is mounted', () => (w.uses.mounted = [shop.digest])],
    ['was just provided', () => w.provide(shop)],
    ['was just uploaded', () => upload(w, shop)],
  ])('keeps one that %s', async (_, use) => {
    await use();
    await cluster.clock.advance(minute / 2);
    const seen = w.provide(next);
    await cluster.clock.advance(0);
    expect([seen.end, await w.store.list()]).toEqual(['files-no-space', [shop.digest]]);
    expect(w.lacksRoom).toBe(false);
  });

  test('removes it also if something else has filled the disk', async () => {
    w.store.capacity = 500;
    await cluster.clock.advance(10 * minute);
    expect(w.store.roomBytes()).toBe(500);
  });

  test('is not full because an upload is too large, but if nothing fits', async () => {
    const refusal = { code: 'files-no-space' };
    k.store.capacity = 2500;
    await expect(upload(k, bundleOf('large'))).rejects.toMatchObject(refusal);
    expect(k.lacksRoom).toBe(false);
    k.store.capacity = 2000;
    await expect(upload(k, bundleOf('large'))).rejects.toMatchObject(refusal);
    await cluster.clock.advance(20 * minute);
    expect(k.lacksRoom).toBe(true);
  });
});
