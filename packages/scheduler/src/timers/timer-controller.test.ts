import { defaultSnapshotOf } from '@muster/core/data/default-snapshot';
import type { TimerRecord, TimerState } from '@muster/core/model/timer';
import { mergeTimerHistory } from '@muster/core/unit-facts/timer-history';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { PlannedCluster } from '../testing/planned-cluster.ts';
import { TimerController } from './timer-controller.ts';

const name = 'job.timer';
const file = '[Timer]\nOnCalendar=daily\nPersistent=yes\n';
const say = (): void => undefined;

/** The timer is on m1, and m2 is free. */
function scene(text = file, timer = name) {
  const clock = new VirtualClock({ turns: 0 });
  const cluster = new PlannedCluster().machine('m1').file(timer, text);
  cluster.settle();
  cluster.machine('m2');
  const timers = new Map<string, TimerRecord>();
  const etcd = { writes: 0, isFull: false };
  const lead = () =>
    new TimerController({
      clock,
      log: { debug: say, info: say, warn: say, error: say },
      leadership: {
        writeTimers: async (writes) => {
          if (etcd.isFull) throw new Error('etcd is full');
          for (const { unit, record } of writes) {
            etcd.writes += 1;
            if (record === null) timers.delete(unit);
            else timers.set(unit, { ...record, modRevision: etcd.writes });
          }
          return 'committed';
        },
      },
    });
  const first = lead();
  const pass = async (updates = first) => {
    const step = updates.decide({ ...cluster.snapshot(), timers }, new Set([timer]));
    await updates.write(step);
    const assigned = updates.stamped(cluster.applyPlan().changes).flatMap(({ assign }) => assign);
    return { wakeAt: step.wakeAt, assigned, onSecond: assigned.find((a) => a.machine === 'm2') };
  };
  const report = (reported: TimerState, state = 'active') => {
    cluster.state(timer, 'm1', state, { timer: reported });
    return pass();
  };
  const snapshot = () => ({ ...cluster.snapshot(), timers });
  return { snapshot, clock, cluster, etcd, lead, pass, report, stored: () => timers.get(timer) };
}

const fired = (at: number, result = 'success') => ({ stamp: at, last: at, run: { at, result } });

test('the next leader hands the stamp on, and a run that was under way is unknown', async () => {
  const { cluster, lead, pass, report, stored } = scene();
  await report(fired(5, 'running'));
  cluster.lose('m1');
  expect((await pass(lead())).onSecond?.stamp).toBe(5);
  expect(stored()?.run).toMatchObject({ result: 'unknown', machine: 'm1' });
});

test('a sticky job that begins without its data has no last run', async () => {
  const { cluster, clock, pass, report, stored } = scene();
  const pin = { unit: 'job.service', machine: 'm1', modRevision: 1 };
  cluster.pins.set(pin.unit, pin);
  await report(fired(5));
  cluster.lose('m1');
  await pass();
  expect(stored()?.run).toMatchObject({ result: 'success' });
  cluster.pins.set(pin.unit, { ...pin, machine: 'm2' });
  await clock.advance(60_000);
  await pass();
  expect(stored()).toMatchObject({ stamp: 5, run: undefined });
});

test('a timer that has to leave waits for its last report', async () => {
  const { cluster, pass, report } = scene();
  await report(fired(5));
  cluster.retire('m1');
  expect((await pass()).assigned).toMatchObject([{ machine: 'm1', isLeaving: true }]);
  expect((await report(fired(9), 'inactive')).onSecond?.stamp).toBe(9);
});

test('a trigger that could not be stored outlasts its state', async () => {
  const { clock, cluster, etcd, pass, report, stored } = scene();
  etcd.isFull = true;
  const { wakeAt } = await report(fired(5));
  cluster.lose('m1');
  etcd.isFull = false;
  await clock.advance((wakeAt ?? 0) - clock.monotonic());
  await pass();
  expect(stored()?.stamp).toBe(5);
});

test('without Persistent= there is one write in a minute, and at rest none', async () => {
  const { clock, etcd, pass, report, stored } = scene();
  for (const at of [1, 2, 3]) await report({ ...fired(at), stamp: undefined });
  expect(etcd.writes).toBe(1);
  await clock.advance(60_000);
  await pass();
  expect([stored()?.last, (await pass()).wakeAt, etcd.writes]).toEqual([3, null, 2]);
});

test('a failure that a stop has cleared is stored at once, and only once', async () => {
  const { cluster, etcd, lead, snapshot, stored } = scene();
  const job = 'job.service';
  cluster.file(job, '[Service]\nType=oneshot\nExecStart=/bin/false\n');
  const controller = lead();
  const passAfter = (stops: number) => {
    const units = new Map(snapshot().units);
    const unit = units.get(job);
    if (unit) units.set(job, { ...unit, desiredState: 'loaded', restarts: stops });
    return controller.write(controller.decide({ ...snapshot(), units }, new Set([name])));
  };
  const run = (at: number) =>
    cluster.state(name, 'm1', 'active', { timer: { ...fired(at, 'timeout'), stamp: undefined } });
  for (const at of [1, 2]) {
    run(at);
    await passAfter(0);
  }
  expect(stored()?.run?.at).toBe(1);
  await passAfter(1);
  await passAfter(1);
  expect([stored()?.run, etcd.writes]).toMatchObject([{ at: 2, restarts: 0 }, 2]);
});

test('neither an older stamp, a wrong clock nor a reset changes the record', async () => {
  const { clock, report, stored } = scene();
  await report(fired(5, 'timeout'));
  for (const timer of [fired(5), fired(3), { stamp: clock.now() + 3_600_000 }]) await report(timer);
  expect(stored()).toMatchObject(fired(5, 'timeout'));
});

test('the copies of a global timer share no stamp', async () => {
  const { report, stored } = scene(`${file}[X-Fleet]\nGlobal=true\n`);
  expect((await report(fired(5))).onSecond).not.toHaveProperty('stamp');
  expect(stored()).toBeUndefined();
});

test('after a restore, the triggers count of a machine to which the timer has moved since the backup', async () => {
  const { cluster, pass, report, stored } = scene();
  await report(fired(5));
  const kept = { desiredState: 'launched', orderedAt: 1, acceptedAt: 1000 } as const;
  cluster.state(name, 'm2', 'active', { timer: fired(9), kept });
  await pass();
  expect(stored()).toMatchObject(fired(9));
});

test('a trigger by a clock that is far ahead is stored when its time has come', async () => {
  const { clock, cluster, lead, stored } = scene();
  const stamp = clock.now() + 3_600_000;
  cluster.state(name, 'm1', 'active', { timer: { stamp } });
  const updates = lead();
  const open = new Set([name]);
  expect(updates.decide(cluster.snapshot(), open).writes).toEqual([]);
  await clock.advance(3_600_000);
  await updates.write(updates.decide(cluster.snapshot(), open));
  expect(stored()?.stamp).toBe(stamp);
});

test('a failure counts during the next run, until a later run is known to have succeeded', async () => {
  const { report, stored } = scene();
  await report(fired(5, 'timeout'));
  await report(fired(6, 'running'));
  expect(stored()?.lastFailure).toMatchObject({ at: 5, result: 'timeout' });
  await report({ ...fired(7, 'running'), previous: fired(6).run });
  expect(stored()?.lastFailure).toBeUndefined();
});

test('a backup that was stopped does not count as good, although systemd shows a success', () => {
  const [job, timer] = ['db-backup.service', 'db-backup.timer'];
  const cluster = new PlannedCluster().machine('m1').file(timer, file);
  cluster.file(job, '[Service]\nType=oneshot\nExecStart=/bin/backup\n');
  cluster.settle();
  cluster.state(timer, 'm1', 'active', { timer: fired(5, 'running') });
  const running = mergeTimerHistory(cluster.snapshot(), timer, 9) ?? undefined;
  cluster.state(timer, 'm1', 'active', { timer: fired(5) });
  const snapshot = cluster.snapshot();
  const lastSuccessAfter = (stops: number) => {
    const units = new Map(snapshot.units);
    const unit = units.get(job);
    if (unit) units.set(job, { ...unit, desiredState: 'loaded', restarts: unit.restarts + stops });
    return mergeTimerHistory({ ...snapshot, units }, timer, 9, running)?.lastSuccess;
  };
  expect([lastSuccessAfter(0), lastSuccessAfter(1)]).toEqual([5, undefined]);
});

describe('the default snapshot after the loss of the machine and of the leader', () => {
  const chosen = { id: 'aa', at: 2 };
  const newer = { id: 'bb', at: 6, reason: 'empty-start' };
  const listed = { ...fired(5), snapshots: { listedAt: 7, chosen, newer } };
  const known = { kind: 'known', ...chosen, newer, mayHaveNewer: false };

  test.each<[string, TimerState[], object]>([
    ['is the one that the last backup has found', [listed], known],
    ['follows a list that comes after the result', [fired(5), listed], known],
    ['stays after a failed backup', [listed, fired(9, 'exit-code')], known],
    [
      'may be outdated by a backup without a result',
      [listed, fired(9, 'running')],
      { ...known, mayHaveNewer: true },
    ],
    ['is unknown with 0.6.0', [fired(5)], { kind: 'unknown', lastSuccess: 5 }],
    [
      'is unknown after a backup without a list',
      [listed, fired(9)],
      { kind: 'unknown', lastSuccess: 9 },
    ],
    [
      'may not exist',
      [{ ...fired(5), snapshots: { listedAt: 7, newer } }],
      { kind: 'none', newer },
    ],
  ])('%s', async (_, reports, expected) => {
    const { clock, cluster, lead, pass, report, snapshot } = scene(file, 'db-backup.timer');
    for (const each of reports) await report(each);
    cluster.lose('m1');
    await pass(lead());
    expect(defaultSnapshotOf(snapshot(), 'db.service', clock.now())).toEqual(expected);
  });
});
