import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { Leadership } from '@muster/core/interfaces/leadership';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { buildModel } from '../planner/incremental-model.ts';
import { Scene } from '../testing/reboot-scene.ts';
import { RebootCoordinator } from './reboot-coordinator.ts';
import { RestoreController } from './restore-controller.ts';
import { RolloutController } from './rollout-controller.ts';
import type { TermContext } from './scheduler-options.ts';
import { SurgeController } from './surge-controller.ts';
import { writeAddresses, writeMoves } from './write-records.ts';

const say = (): void => undefined;
const surge = { name: 'u0.service', expect: 1, set: null };
const ended = { unit: 'a.service', machine: 'm1', origin: { by: 'kim' }, modRevision: 1 };
const release = { release: [], remove: [ended], wakeAt: null };

const writers: Record<string, (context: TermContext) => Promise<unknown>> = {
  rollouts: (context) => new RolloutController(context).advance(),
  'surge copies': (context) => new SurgeController(context).write([surge]),
  reboots: (context) => {
    const { cluster } = new Scene().task('waiting');
    return new RebootCoordinator(context).step(
      () => buildModel(cluster.snapshot(), new Map()),
      new Set(),
    );
  },
  moves: (context) => writeMoves(context, { moves: [], maintenance: [] }, 1),
  addresses: (context) => writeAddresses(context, [{ unit: 'a.service', put: [], remove: ['m1'] }]),
  releases: (context) => new RestoreController(context).write(release),
};

/** Returns a cluster before and after the writes of all `writers`. */
function snapshotsWith(count: number): [ClusterSnapshot, ClusterSnapshot] {
  const { cluster } = new Scene();
  cluster.rollOut('empty');
  const unit = { hash: '', desiredState: 'inactive', restarts: 0, origin: { by: 'kim' } } as const;
  for (let i = 0; i < count; i += 1) {
    const name = `u${i}.service`;
    cluster.units.set(name, { ...unit, name, createRevision: 1, modRevision: 1 });
  }
  const before = { ...cluster.snapshot(), moves: { moves: [], modRevision: 1 } };
  const changed = { units: new Map(), projects: new Map(), moves: null, lastCordon: 99 };
  return [before, { ...before, ...changed }];
}

/** Runs a writer with a view that takes 10 s for a full read. */
async function writeWith(
  writer: string,
  { units, watchMs, abortMs = Infinity }: { units: number; watchMs: number; abortMs?: number },
): Promise<{ ms: number; reads: number }> {
  const clock = new VirtualClock({ turns: 1 });
  const stop = new AbortController();
  const [before, after] = snapshotsWith(units);
  const result = { ms: Infinity, reads: 0 };
  let shownAt = watchMs;
  const wait = async (ms: number, timeoutMs: number): Promise<void> => {
    await clock.sleep(Math.min(ms, timeoutMs), new AbortController().signal);
    if (ms > timeoutMs) throw new StoreUnavailableError('too slow');
  };
  const view: Partial<ClusterView> = {
    snapshot: () => (clock.monotonic() < shownAt ? before : after),
    atLeast: (_, timeoutMs) => wait(watchMs, timeoutMs).then(() => after),
    refresh: async (timeoutMs) => {
      result.reads += 1;
      await wait(10_000, timeoutMs);
      shownAt = 0;
    },
  };
  const leadership: Partial<Leadership> = {
    writeRollout: async () => 'committed',
    writeSurgeCopies: async () => 'committed',
    writeTask: async () => 'committed',
    writePackageUpdates: async () => 'committed',
    writeMoves: async () => 'committed',
    writeAddresses: async () => 99,
    writeReleases: async () => 99,
  };
  const log = { debug: say, info: say, warn: say, error: say };
  const context: Partial<TermContext> = {
    view: view as ClusterView,
    leadership: leadership as Leadership,
    clock,
    log,
    signal: stop.signal,
  };
  const end = (): void => void (result.ms = clock.monotonic());
  void writers[writer]?.(context as TermContext).then(end, end);
  clock.after(abortMs, () => stop.abort());
  await clock.advance(30_000);
  return result;
}

describe.each(Object.keys(writers))('the writer of %s', (writer) => {
  test('waits for the lagging watch of a large cluster, and does not read it again', async () => {
    const result = await writeWith(writer, { units: 20_000, watchMs: 6_000 });
    expect(result).toEqual({ ms: 6_000, reads: 0 });
  });

  test('reads a small cluster again after 2 s, and lets that read finish', async () => {
    const result = await writeWith(writer, { units: 1, watchMs: Infinity });
    expect(result).toEqual({ ms: 12_000, reads: 1 });
  });

  test('does not wait for that read when the term ends', async () => {
    const result = await writeWith(writer, { units: 1, watchMs: Infinity, abortMs: 3_000 });
    expect(result).toEqual({ ms: 3_000, reads: 1 });
  });
});
