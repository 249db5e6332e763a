import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import type { CommitResult, Leadership, PlacementChange } from '@muster/core/interfaces/leadership';
import { StoreFullError, StoreUnavailableError } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { Scheduler } from './scheduler.ts';
import { ChangeFinder } from '../testing/change-finder.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';

const say = (): void => undefined;
const silent: Log = { debug: say, info: say, warn: say, error: say };

/** Runs a scheduler that leads for this long. */
async function lead(
  ms: number,
  {
    view,
    log = silent,
    ...leader
  }: Pick<Leadership, 'fence' | 'commit'> &
    Partial<Pick<Leadership, 'writeChanges' | 'useLease'>> & {
      view: Pick<ClusterView, 'snapshot' | 'atLeast' | 'refresh'>;
      log?: Log;
    },
): Promise<void> {
  const clock = new VirtualClock();
  const finder = new ChangeFinder(() => view.snapshot());
  const stop = new AbortController();
  const leadership: Leadership = {
    signal: stop.signal,
    certificates: {} as Leadership['certificates'],
    credentials: {} as Leadership['credentials'],
    writeBrake: () => Promise.resolve('committed'),
    writeReachability: () => Promise.resolve('committed'),
    writeRebalance: () => Promise.resolve('committed'),
    writeMoves: () => Promise.resolve('committed' as const),
    writeChanges: () => Promise.resolve('committed' as const),
    writeRollout: () => Promise.resolve('committed' as const),
    writeTask: () => Promise.resolve('committed' as const),
    writePackageUpdates: () => Promise.resolve('committed' as const),
    writeMaintenance: () => Promise.resolve('committed' as const),
    endLosses: () => Promise.resolve(),
    endHold: () => Promise.resolve('committed' as const),
    writeReleases: () => Promise.resolve(0),
    writeAddresses: () => Promise.resolve(0),
    removeFiles: () => Promise.resolve(0),
    removeBundles: () => Promise.resolve(0),
    writeBundleReplicas: () => Promise.resolve('committed' as const),
    writeSurgeCopies: () => Promise.resolve('committed' as const),
    writeTimers: () => Promise.resolve('committed' as const),
    writeNotified: () => Promise.resolve(0),
    writeRoute: () => Promise.resolve('committed' as const),
    compact: () => Promise.resolve('compacted' as const),
    noteCompaction: () => Promise.resolve(),
    useLease: () => Promise.resolve(),
    resign: () => Promise.resolve(),
    ...leader,
  };
  const scheduler = new Scheduler({
    campaign: { lead: () => Promise.resolve(stop.signal.aborted ? null : leadership) },
    openView: () =>
      Promise.resolve({
        ...view,
        silentSince: () => null,
        onChange: () => () => undefined,
        changed: () => finder.changed(),
        hasMachineChanged: () => false,
        close: () => Promise.resolve(),
      }),
    contact: { unbrokenSince: () => -60_000, answeredAt: () => clock.monotonic() },
    leases: { ages: () => Promise.resolve(new Map()) },
    clock,
    log,
    machineTtlMs: 8_000,
    compactMs: null,
  });
  const done = scheduler.run(stop.signal);
  await clock.advance(ms);
  stop.abort();
  await clock.advance(5_000);
  await done;
}

/**
 * Returns how the scheduler commits and reads the view when etcd gives these answers.
 * @param answer - null: the change is written, but the answer is lost
 */
async function leadFor(
  ms: number,
  answer: (commit: number) => CommitResult | null,
): Promise<string[]> {
  const cluster = new PlannedCluster().machine('m1').unit('a.service');
  const fence = 1;
  const asked: string[] = [];
  await lead(ms, {
    fence,
    view: {
      snapshot: () => cluster.snapshot(),
      atLeast: (revision) => {
        const what = revision - 1 === cluster.revision ? 'it' : 'another';
        if (revision !== fence) asked.push(`beyond ${what}`);
        return Promise.resolve(cluster.snapshot());
      },
      refresh: () => Promise.resolve(void asked.push('anew')),
    },
    commit: (changes) => {
      const result = answer(asked.filter((what) => what === 'commit').length);
      asked.push('commit');
      if (result === 'committed' || result === null) cluster.write(changes);
      if (result === null) return Promise.reject(new StoreUnavailableError('no answer'));
      return Promise.resolve(changes.map(() => result));
    },
  });
  return asked;
}

test('a refused change is planned again, once, when the view has caught up', async () => {
  const asked = await leadFor(60_000, (commit) => (commit === 0 ? 'conflict' : 'committed'));
  expect(asked).toEqual(['commit', 'beyond it', 'commit']);
});

test('after two refusals in a row the cluster is read again before the next plan', async () => {
  const asked = await leadFor(60_000, (commit) => (commit < 2 ? 'conflict' : 'committed'));
  expect(asked).toEqual(['commit', 'beyond it', 'commit', 'anew', 'commit']);
});

test('after refusals in a large cluster, its view gets the time to catch up', async () => {
  const cluster = new PlannedCluster().machine('m1').unit('a.service');
  for (let i = 0; i < 1000; i += 1) cluster.unit(`b@${i}.service`, '', 'inactive');
  const timeouts: number[] = [];
  await lead(1_000, {
    fence: 1,
    view: {
      snapshot: () => cluster.snapshot(),
      atLeast: async (revision, timeoutMs) => {
        if (revision > 1) timeouts.push(timeoutMs);
        return cluster.snapshot();
      },
      refresh: async (timeoutMs) => void timeouts.push(timeoutMs),
    },
    commit: async (changes) => changes.map(() => 'conflict'),
  });
  expect(timeouts.slice(0, 2)).toEqual([3_000, 60_000]);
});

test('a change that is always refused is tried every two seconds at most', async () => {
  const asked = await leadFor(600_000, () => 'conflict');
  const commits = asked.filter((what) => what === 'commit').length;
  expect(commits).toBeGreaterThan(200);
  expect(commits).toBeLessThan(320);
});

test('a repeated failure is logged once for each reason', async () => {
  const cluster = new PlannedCluster().machine('m1').unit('a.service');
  const warned: unknown[] = [];
  let commits = 0;
  await lead(600_000, {
    fence: 1,
    view: {
      snapshot: () => cluster.snapshot(),
      atLeast: () => Promise.resolve(cluster.snapshot()),
      refresh: () => Promise.resolve(),
    },
    commit: () => {
      commits += 1;
      return Promise.reject(
        new StoreFullError(commits < 100 ? 'etcd is full' : 'it is still full'),
      );
    },
    log: { ...silent, warn: (fields) => void warned.push(Reflect.get(fields, 'err')) },
  });
  expect(commits).toBeGreaterThan(200);
  expect(warned.map(String)).toEqual([
    expect.stringContaining('etcd is full'),
    expect.stringContaining('it is still full'),
  ]);
});

test('a destroyed unit is withdrawn while etcd is too full for the record of a change', async () => {
  const cluster = new PlannedCluster().machine('m1').unit('a.service').unit('b.service');
  cluster.applyPlan();
  cluster.roll('a.service').units.delete('b.service');
  const written = new Set<string>();
  await lead(5_000, {
    fence: 1,
    view: {
      snapshot: () => cluster.snapshot(),
      atLeast: () => Promise.resolve(cluster.snapshot()),
      refresh: () => Promise.resolve(),
    },
    writeChanges: () => Promise.reject(new StoreFullError('etcd is full')),
    commit: (changes) => {
      for (const { unit } of changes) written.add(unit);
      return Promise.resolve(changes.map(() => 'committed'));
    },
  });
  expect([...written]).toEqual(['b.service']);
});

test('a new leader plans nothing while the view is older than its leadership', async () => {
  const stale = new PlannedCluster().machine('m1').unit('y.service', 'Ports=80');
  // The last write of the previous leader: x.service has the port.
  const present = new PlannedCluster().machine('m1').unit('x.service', 'Ports=80');
  present.applyPlan();
  present.unit('y.service', 'Ports=80').unit('z.service');
  const fence = present.revision++;
  let asked = 0;
  const isCurrent = (): boolean => asked > 3;
  const now = (): PlannedCluster => (isCurrent() ? present : stale);
  const warned: string[] = [];
  const committed: PlacementChange[] = [];
  await lead(60_000, {
    fence,
    view: {
      snapshot: () => now().snapshot(),
      atLeast: (revision) => {
        if (revision >= fence) asked += 1;
        if (revision >= fence && !isCurrent()) return Promise.reject(new Error('not seen'));
        return Promise.resolve(now().snapshot());
      },
      refresh: () => Promise.resolve(),
    },
    // The fence and the revisions of y.service are correct, so etcd would accept the change.
    commit: (changes) => {
      committed.push(...changes);
      now().write(changes);
      return Promise.resolve(changes.map(() => 'committed' as const));
    },
    log: { ...silent, warn: (_, message) => void warned.push(message) },
  });
  expect({
    committed: committed.flatMap(({ assign }) => assign.map(({ unit }) => unit)),
    warned,
  }).toEqual({
    committed: ['z.service'],
    warned: [
      'the view of the cluster is older than this leadership: no unit is placed until it has caught up',
      'cannot place unit',
    ],
  });
});

test('if the answer to a write is lost, the cluster is read again', async () => {
  expect(await leadFor(60_000, () => null)).toEqual(['commit', 'anew']);
});

test('a refused change in a large plan is not logged as written', async () => {
  const cluster = new PlannedCluster().machine('m1').machine('m2');
  for (let i = 10; i < 50; i += 1) cluster.unit(`u${i}.service`);
  const isRefused = ({ unit }: PlacementChange): boolean => unit === 'u11.service';
  const logged: unknown[] = [];
  await lead(1000, {
    fence: 1,
    view: {
      snapshot: () => cluster.snapshot(),
      atLeast: () => Promise.resolve(cluster.snapshot()),
      refresh: () => Promise.resolve(),
    },
    log: { ...silent, info: (fields) => void logged.push(fields) },
    commit: (changes) => {
      cluster.write(changes.filter((change) => !isRefused(change)));
      return Promise.resolve(changes.map((each) => (isRefused(each) ? 'conflict' : 'committed')));
    },
  });
  expect(JSON.stringify(logged)).toContain('u12.service');
  expect(JSON.stringify(logged)).not.toContain('u11.service');
});

/** Leads a cluster whose commits all succeed, and returns the units of each commit. */
async function commitsOf(
  cluster: PlannedCluster,
  {
    after = say,
    useLease,
  }: { after?: (commits: number) => void; useLease?: Leadership['useLease'] } = {},
): Promise<string[][]> {
  const commits: string[][] = [];
  await lead(70_000, {
    fence: 1,
    view: {
      snapshot: () => cluster.snapshot(),
      atLeast: () => Promise.resolve(cluster.snapshot()),
      refresh: () => Promise.resolve(),
    },
    ...(useLease && { useLease }),
    commit: (changes) => {
      cluster.write(changes);
      after(commits.push(changes.map(({ unit }) => unit)));
      return Promise.resolve(changes.map(() => 'committed' as const));
    },
  });
  return commits;
}

test('a failover interrupts a launch, and goes before the rest of it', async () => {
  const cluster = new PlannedCluster().machine('m1').unit('z.service');
  cluster.settle();
  cluster.machine('m2');
  for (let i = 0; i < 400; i += 1) cluster.unit(`a@${i}.service`);
  const commits = await commitsOf(cluster, {
    after: (n) => {
      if (n === 1) cluster.lose('m1');
    },
  });
  const index = commits.findIndex((units) => units.includes('z.service'));
  const before = new Set(commits.slice(0, index).flat());
  expect(commits[0]).toHaveLength(120);
  expect(commits.slice(1, index).filter(({ length }) => length > 100)).toEqual([]);
  const isMoved = commits[index]?.map((unit) => unit === 'z.service' || before.has(unit)) ?? [];
  expect(isMoved.lastIndexOf(true)).toBe(isMoved.indexOf(false) - 1);
  expect(new Set(commits.flat()).size).toBe(401);
}, 60_000);

test.each([
  [999, false],
  [1000, true],
])('with %i units, the leader extends its lease: %s', async (units, isExtended) => {
  const cluster = new PlannedCluster().machine('m1');
  for (let i = 0; i < units; i += 1) cluster.unit(`a@${i}.service`, '', 'inactive');
  const useLease = jest.fn((_length: string) => Promise.resolve());
  await commitsOf(cluster, { useLease });
  expect(useLease.mock.calls.flat().includes('extended')).toBe(isExtended);
});
