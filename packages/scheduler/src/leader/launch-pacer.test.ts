import type { Leadership, PlacementChange } from '@muster/core/interfaces/leadership';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { LivenessReport } from '../liveness/failure-detector.ts';
import { buildModel } from '../planner/incremental-model.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';
import { LaunchPacer, maxChangesFor } from './launch-pacer.ts';

const { signal } = new AbortController();

/** Returns a pacer that has seen a plan of these machines without units. */
function setUp(machines: number, commitMs = 0) {
  const [cluster, clock] = [new PlannedCluster(), new VirtualClock()];
  for (let i = 0; i < machines; i += 1) cluster.machine(`m${i}`);
  const sentAt: number[] = [];
  const commit: Leadership['commit'] = async (changes) => {
    sentAt.push(clock.monotonic());
    await clock.sleep(commitMs, signal);
    return changes.map(() => 'committed');
  };
  const changed = new Set<string>();
  const view = {
    snapshot: () => cluster.snapshot(),
    hasMachineChanged: (id: string) => changed.has(id),
  };
  const leadership = { commit, fence: 1, useLease: () => Promise.resolve() };
  const pacer = new LaunchPacer({ view, leadership, clock, signal });
  const report = (more: Partial<LivenessReport> = {}): LivenessReport => {
    const model = buildModel(cluster.snapshot(), new Map());
    return { model, now: 0, absentSince: new Map(), brake: null, wakeAt: null, ...more };
  };
  pacer.planned(report(), { changes: [], wakeAt: null });
  const launch = (count: number): void => {
    for (let i = 0; i < count; i += 1) cluster.unit(`u${cluster.units.size}.service`);
  };
  const gatheredUntil = async (): Promise<number> => {
    const end = pacer.gather().then(() => clock.monotonic());
    await clock.advance(20_000);
    return end;
  };
  const changesOf = (count: number): readonly PlacementChange[] => {
    launch(count);
    return cluster.plan().changes;
  };
  return { cluster, changed, clock, pacer, report, sentAt, launch, gatheredUntil, changesOf };
}

test.each([
  ['a few units', 100, 49, 0, 0],
  ['many units on a few machines', 49, 500, 0, 0],
  ['one request', 100, 100, 0, 200],
  ['three requests', 100, 100, 2, 600],
  ['endless requests', 100, 50, 50, 5_000],
])('gathering %s', async (_, machines, units, moreRequests, ms) => {
  const { clock, launch, gatheredUntil } = setUp(machines);
  launch(units);
  for (let i = 0; i < moreRequests; i += 1) clock.after(100 + 200 * i, () => launch(units));
  expect(await gatheredUntil()).toBe(ms);
});

test('a lost machine ends the gathering', async () => {
  const { cluster, clock, launch, gatheredUntil } = setUp(100);
  launch(100);
  clock.after(100, () => launch(100));
  clock.after(150, () => void cluster.lose('m1'));
  expect(await gatheredUntil()).toBe(200);
});

test.each([
  [300, [0, 300, 600]],
  [500, [0, 700, 1_400]],
  [1_400, [0, 2_400, 4_800]],
])('if a commit takes %i ms, the parts are sent at %j', async (commitMs, times) => {
  const { clock, pacer, sentAt, changesOf } = setUp(2, commitMs);
  const results = pacer.commit(changesOf(250));
  await clock.advance(10_000);
  expect([(await results).length, sentAt]).toEqual([250, times]);
});

test.each([
  ['a launch', {}, 120],
  ['a failover', { whileAbsent: ['m9'] }, 250],
])('a lost machine interrupts only a launch: %s', async (_, fields, committed) => {
  const { cluster, clock, pacer, changesOf } = setUp(2, 10);
  const results = pacer.commit(changesOf(250).map((change) => ({ ...change, ...fields })));
  cluster.lose('m1').machine('m2');
  await clock.advance(1_000);
  expect(await results).toHaveLength(committed);
});

test('a failover has no pauses, and ends when one of its machines was back', async () => {
  const { cluster, changed, clock, pacer, report, sentAt, launch } = setUp(2, 500);
  launch(800);
  cluster.applyPlan();
  const { changes } = cluster.lose('m1').plan();
  pacer.planned(report(), { changes, wakeAt: null });
  const results = pacer.commit(changes);
  // No snapshot shows the machine, as when its return and its loss arrive in one response.
  clock.after(700, () => void changed.add('m1'));
  await clock.advance(10_000);
  expect([changes.length, (await results).length, sentAt]).toEqual([400, 240, [0, 500]]);
  expect(await pacer.commit(changes)).toEqual([]);
});

test('around a failover, a launch goes on with 100 units a second', async () => {
  const { pacer, report, changesOf, gatheredUntil } = setUp(2);
  const failed = (now: number) => report({ now, absentSince: new Map([['m9', 0]]) });
  const reports = [report(), report({ wakeAt: 500 }), failed(19_999), failed(20_000)];
  expect(reports.map(maxChangesFor)).toEqual([4_000, 100, 100, 4_000]);
  pacer.planned(failed(0), { changes: changesOf(100), wakeAt: null });
  expect(await gatheredUntil()).toBe(1_000);
});

test.each([
  ['', 240],
  ['MachineOf=u1.service', 251],
])('after 5 s the rest of a plan is dropped, unless it has followers: %j', async (fleet, count) => {
  const { cluster, clock, pacer, report, changesOf } = setUp(2, 2_000);
  cluster.unit('z.service', fleet);
  const changes = changesOf(250);
  pacer.planned(report(), { changes, wakeAt: null });
  const results = pacer.commit(changes);
  await clock.advance(10_000);
  expect(await results).toHaveLength(count);
});
