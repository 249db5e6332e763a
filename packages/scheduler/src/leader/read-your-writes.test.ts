import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementChange } from '@muster/core/interfaces/leadership';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { ReadYourWrites } from './read-your-writes.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';

let clock: VirtualClock;
let cluster: PlannedCluster;
/** The snapshot that the view returns. It changes only when a test calls `show`. */
let shown: ClusterSnapshot;
let refreshes: number;
let isUnavailable: boolean;
let readYourWrites: ReadYourWrites;
let stop: AbortController;
/** When `seen` resolved, or its error; null: it is still waiting. */
let result: number | string | null;

function show(): void {
  const { placements, ...rest } = cluster.snapshot();
  shown = { ...rest, placements: new Map(placements) };
}

beforeEach(() => {
  clock = new VirtualClock();
  cluster = new PlannedCluster().machine('m1').unit('a.service').unit('b.service');
  show();
  refreshes = 0;
  isUnavailable = false;
  const refresh = async (): Promise<void> => {
    refreshes += 1;
    if (isUnavailable) throw new StoreUnavailableError('it is away');
    show();
  };
  readYourWrites = new ReadYourWrites({ snapshot: () => shown, refresh }, clock);
  stop = new AbortController();
  result = null;
});

function write(): readonly PlacementChange[] {
  const { changes } = cluster.applyPlan();
  return changes;
}

function catchUp(): void {
  result = null;
  readYourWrites.catchUp(stop.signal).then(
    () => (result = clock.monotonic()),
    (error: unknown) => (result = String(error)),
  );
}

test('resolves at once if nothing was written', async () => {
  catchUp();
  await clock.advance(0);
  readYourWrites.begin();
  readYourWrites.end([]);
  catchUp();
  await clock.advance(0);
  expect({ result, refreshes }).toEqual({ result: 0, refreshes: 0 });
});

test('resolves when the snapshot contains the last write', async () => {
  readYourWrites.begin();
  readYourWrites.end(write());
  clock.after(300, show);
  catchUp();
  await clock.advance(1_000);
  expect({ result, refreshes }).toEqual({ result: 300, refreshes: 0 });
});

test('reads the store again if a write does not appear', async () => {
  readYourWrites.begin();
  readYourWrites.end(write());
  catchUp();
  await clock.advance(1_900);
  expect(result).toBeNull();
  await clock.advance(200);
  expect({ result, refreshes }).toEqual({ result: 2_000, refreshes: 1 });
  catchUp();
  await clock.advance(0);
  expect(refreshes).toBe(1);
});

test('keeps waiting while the store cannot be read', async () => {
  isUnavailable = true;
  readYourWrites.begin();
  readYourWrites.end(write());
  for (const time of [1, 2]) {
    catchUp();
    await clock.advance(2_500);
    expect({ result, refreshes }).toEqual({
      result: expect.stringContaining('it is away'),
      refreshes: time,
    });
  }
  isUnavailable = false;
  catchUp();
  await clock.advance(2_500);
  expect({ result, refreshes }).toEqual({ result: 7_000, refreshes: 3 });
});

test('reads the store again at once if the result of a write is not known', async () => {
  readYourWrites.begin();
  catchUp();
  await clock.advance(0);
  expect({ result, refreshes }).toEqual({ result: 0, refreshes: 1 });
});

test('stops waiting when the signal aborts', async () => {
  readYourWrites.begin();
  readYourWrites.end(write());
  catchUp();
  await clock.advance(100);
  stop.abort();
  await clock.advance(0);
  expect({ result, refreshes }).toEqual({ result: 100, refreshes: 0 });
});

test('a read of the store that takes 10 s is not begun anew', async () => {
  const refresh = async (timeoutMs: number): Promise<void> => {
    await clock.sleep(Math.min(timeoutMs, 10_000), stop.signal);
    if (timeoutMs < 10_000) throw new StoreUnavailableError('too slow');
  };
  readYourWrites = new ReadYourWrites({ snapshot: () => shown, refresh }, clock);
  readYourWrites.begin();
  catchUp();
  await clock.advance(20_000);
  expect(result).toBe(10_000);
});
