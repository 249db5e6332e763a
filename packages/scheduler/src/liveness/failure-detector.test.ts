import type { LeaseAge } from '@muster/core/interfaces/machine-leases';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { VirtualClock } from '../../../core/src/testing/virtual-clock.ts';
import { FailureDetector } from './failure-detector.ts';
import { allRecordsAsChanged, buildModel } from '../planner/incremental-model.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';

const ttlMs = 8_000;
const fresh: LeaseAge = { leftSeconds: 7, grantedSeconds: 8 };
const overdue: LeaseAge = { leftSeconds: 1, grantedSeconds: 8 };

/** Five machines with one unit each. etcd has answered the leader for long enough. */
function setUp() {
  const cluster = new PlannedCluster();
  const ids = ['m1', 'm2', 'm3', 'm4', 'm5'];
  for (const id of ids) cluster.machine(id).unit(`${id}.service`);
  cluster.settle();
  const clock = new VirtualClock();
  const ages = new Map(ids.map((id) => [id, fresh]));
  const queried: string[][] = [];
  const contact = { since: -60_000 as number | null };
  let meanwhile = (): void => undefined;
  let fails = false;
  const detector = new FailureDetector({
    clock,
    contact: { unbrokenSince: () => contact.since, answeredAt: () => clock.monotonic() },
    leases: {
      ages: async (machines) => {
        queried.push([...machines]);
        await Promise.resolve();
        meanwhile();
        if (fails) throw new StoreUnavailableError('no answer');
        return new Map([...ages].filter(([id]) => machines.includes(id)));
      },
    },
    machineTtlMs: ttlMs,
    log: { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} },
  });
  const check = () =>
    detector.check(
      () => buildModel(cluster.snapshot(), new Map()),
      ({ brake, absentSince, wakeAt }) => ({
        decision: brake?.decision ?? null,
        movable: [...absentSince.keys()].sort(),
        wakeAt,
      }),
    );
  return {
    cluster,
    clock,
    ages,
    queried,
    contact,
    check,
    detector,
    setMeanwhile: (act: () => void) => void (meanwhile = act),
    setFailing: (isFailing: boolean) => void (fails = isFailing),
  };
}

const off = (...movable: string[]) => ({ decision: 'off', movable, wakeAt: null });
const waits = { decision: 'waits', movable: [], wakeAt: 500 };

test('does not check leases while all machines are present', async () => {
  const { check, queried } = setUp();
  expect(await check()).toEqual(off());
  expect(queried).toEqual([]);
});

test('units of a machine that vanishes alone may be moved at once, after one check of the other leases', async () => {
  const { cluster, check, queried } = setUp();
  cluster.lose('m1');
  expect(await check()).toEqual(off('m1'));
  expect(await check()).toEqual(off('m1'));
  expect(queried).toEqual([['m2', 'm3', 'm4', 'm5']]);
  cluster.lose('m2');
  expect(await check()).toEqual(off('m1', 'm2'));
  expect(queried).toHaveLength(2);
});

test('the brake goes on for machines that vanish one after the other', async () => {
  const { cluster, ages, check, queried } = setUp();
  cluster.lose('m1');
  ages.set('m2', overdue).set('m3', overdue);
  expect(await check()).toEqual(waits);
  expect(await check()).toEqual(waits);
  cluster.lose('m2');
  ages.delete('m2');
  expect(await check()).toEqual(waits);
  cluster.lose('m3');
  expect(await check()).toEqual({ decision: 'on', movable: [], wakeAt: null });
  expect(queried).toHaveLength(3);
});

test('a machine whose lease has ended counts as vanishing, even if the snapshot still has it', async () => {
  const { cluster, ages, check } = setUp();
  cluster.lose('m1');
  ages.delete('m2');
  ages.delete('m3');
  expect(await check()).toEqual(waits);
  cluster.lose('m2').lose('m3');
  expect(await check()).toEqual({ decision: 'on', movable: [], wakeAt: null });
});

test('units may be moved when overdue leases have been renewed', async () => {
  const { cluster, ages, check } = setUp();
  cluster.lose('m1');
  ages.set('m2', overdue).set('m3', overdue);
  expect(await check()).toEqual(waits);
  ages.set('m2', fresh).set('m3', fresh);
  expect(await check()).toEqual(off('m1'));
});

test('a machine that vanishes during the check of the leases has not failed alone', async () => {
  const { cluster, check, setMeanwhile } = setUp();
  cluster.lose('m1');
  setMeanwhile(() => cluster.lose('m2'));
  expect(await check()).toEqual(waits);
  expect(await check()).toEqual(off('m1', 'm2'));
});

test('nothing is decided if the leases cannot be read', async () => {
  const { cluster, check, setFailing } = setUp();
  cluster.lose('m1');
  setFailing(true);
  expect(await check()).toEqual(waits);
  setFailing(false);
  expect(await check()).toEqual(off('m1'));
});

test('nothing is decided until etcd has answered for long enough', async () => {
  const { cluster, contact, check, queried } = setUp();
  for (const id of ['m1', 'm2', 'm3']) cluster.lose(id);
  contact.since = 0;
  expect(await check()).toEqual({ decision: null, movable: [], wakeAt: ttlMs + 2_000 });
  expect(queried).toEqual([]);
});

test('after one machine is back, the brake waits for the others', async () => {
  const { cluster, clock, check } = setUp();
  for (const id of ['m1', 'm2', 'm3']) cluster.lose(id);
  await check();
  cluster.brake = { isOn: true, machines: ['m1', 'm2', 'm3'], reason: '', at: 0, modRevision: 1 };
  cluster.machine('m1');
  expect(await check()).toEqual(waits);
  await clock.advance(9_999);
  expect(await check()).toMatchObject({ decision: 'waits', movable: [] });
  await clock.advance(1);
  expect(await check()).toEqual(off('m2', 'm3'));
});

test('units of accepted losses may be moved while the brake is on', async () => {
  const { cluster, check } = setUp();
  for (const id of ['m1', 'm2', 'm3', 'm4']) cluster.lose(id);
  cluster.accept('m4');
  expect(await check()).toEqual({ decision: 'on', movable: ['m4'], wakeAt: null });
});

test('if one of the held machines is accepted as lost, the others stay held back', async () => {
  const { cluster, clock, check } = setUp();
  for (const id of ['m1', 'm2', 'm3']) cluster.lose(id);
  await check();
  cluster.brake = { isOn: true, machines: ['m1', 'm2', 'm3'], reason: '', at: 0, modRevision: 1 };
  cluster.accept('m1');
  const on = { decision: 'on', movable: ['m1'], wakeAt: null };
  expect(await check()).toEqual(on);
  await clock.advance(60_000);
  expect(await check()).toEqual(on);
  cluster.accept('m2').accept('m3');
  expect(await check()).toEqual(off('m1', 'm2', 'm3'));
});

test.each([
  [9, 10_000],
  [10, 18_000],
])(
  'if one of %i machines returns 8 s after an outage, the wait ends at %i ms',
  async (count, end) => {
    const { cluster, clock, contact, check } = setUp();
    const ids = Array.from({ length: count }, (_, i) => `n${i}`);
    for (const id of ids) cluster.machine(id).unit(`${id}.service`, `MachineID=${id}`);
    cluster.settle();
    for (const id of ids) cluster.lose(id);
    contact.since = 0;
    await check();
    // The second return of the same machine must not prolong the wait.
    for (const ms of [8_000, 1_000]) {
      await clock.advance(ms);
      cluster.machine('n0');
      expect(await check()).toEqual({ decision: null, movable: [], wakeAt: end });
      cluster.lose('n0');
      await check();
    }
  },
);

test('an absence counts anew if the machine was back between two checks', async () => {
  const { cluster, clock, detector, check } = setUp();
  cluster.lose('m1');
  await check();
  const machines = new Set(['m1']);
  detector.noteChanges({ ...allRecordsAsChanged(cluster.snapshot()), isAll: false, machines });
  await clock.advance(9_000);
  const read = () => buildModel(cluster.snapshot(), new Map());
  expect(await detector.check(read, ({ absentSince }) => absentSince.get('m1'))).toBe(9_000);
});
