import type { BundleCopyRecord } from '@muster/core/model/bundle';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { handOverBundles } from './hand-over-bundles.ts';

/** `a` leaves, `b` is the other replica, and `w` is a worker. Only the bundle `t` has a record. */
function scene(limitMs = Infinity, own = { announced: ['t', 'old'], onDisk: ['old'] }) {
  const clock = new VirtualClock({ turns: 1 });
  const bundleCopies = new Map<string, ReadonlyMap<string, BundleCopyRecord>>();
  const machines = new Map<string, { lacksRoomForTrees?: true }>([['b', {}]]);
  const has = (machine: string, digests: readonly string[]): void =>
    void bundleCopies.set(
      machine,
      new Map(digests.map((digest) => [digest, { machine, digest, modRevision: 1 }])),
    );
  const bundle = { digest: 't', bytes: 1, files: 1, isSafe: true, downloads: [], modRevision: 1 };
  const bundleReplicas = { machines: ['a', 'b'], modRevision: 1 };
  const view = {
    snapshot: () => ({ bundles: new Map([['t', bundle]]), bundleCopies, bundleReplicas, machines }),
  };
  has('a', own.announced);
  has('w', ['t']);
  const seen = { end: 'waits', notes: [] as string[] };
  const note = (text: string): void => void seen.notes.push(text);
  void handOverBundles({ facts: { id: 'a' }, clock, step: () => undefined, note }, view, {
    limitMs,
    onDisk: own.onDisk,
  }).then(
    () => (seen.end = 'free'),
    (error: Error) => (seen.end = error.message),
  );
  return { clock, machines, has, seen };
}

test('a machine waits until another replica has each bundle with a record', async () => {
  const { clock, has, seen } = scene();
  has('a', []);
  await clock.advance(11_000);
  expect(seen).toEqual({
    end: 'waits',
    notes: ['waiting until another machine has a replica of 1 upload'],
  });
  has('b', ['t']);
  await clock.advance(1_000);
  expect(seen.end).toBe('free');
});

test('a bundle counts although musterd has not announced it yet', async () => {
  const { clock, seen } = scene(5_000, { announced: [], onDisk: ['t'] });
  await clock.advance(6_000);
  expect(seen.end).toBe('no other machine has a replica of 1 upload');
});

test('the wait has a limit', async () => {
  const { clock, seen } = scene(5_000);
  await clock.advance(6_000);
  expect(seen.end).toBe('no other machine has a replica of 1 upload');
});

test('nobody waits for a replica that is full', async () => {
  const { clock, machines, seen } = scene();
  machines.set('b', { lacksRoomForTrees: true });
  await clock.advance(11_000);
  expect(seen.end).toMatch('none is present that has room');
});
