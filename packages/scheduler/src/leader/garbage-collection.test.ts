import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Leadership } from '@muster/core/interfaces/leadership';
import type { Revision } from '@muster/core/model/unit';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { GarbageCollector, unusedUnitFiles } from './garbage-collection.ts';

/** A cluster with these files (hash → revision). @param used - hashes that units refer to */
function snapshotOf(files: Record<string, Revision>, used: readonly string[]): ClusterSnapshot {
  const none = new Map<string, never>();
  return {
    revision: 100,
    clusterId: 'test',
    format: 2,
    runningReleases: new Map(),
    lostTerms: new Map(),
    units: new Map(
      used.map((hash, i) => [
        `u${i}.service`,
        {
          name: `u${i}.service`,
          hash,
          desiredState: 'launched',
          restarts: 0,
          origin: { by: 'test' },
          createRevision: 1,
          modRevision: 1,
        },
      ]),
    ),
    files: new Map(Object.keys(files).map((hash) => [hash, ''])),
    fileRevisions: new Map(Object.entries(files)),
    machines: none,
    settings: none,
    placements: none,
    assignments: none,
    states: none,
    leader: null,
    brake: null,
    policy: null,
    rebalance: null,
    moves: null,
    losses: new Map(),
    maintenance: new Map(),
    addresses: new Map(),
    pins: new Map(),
    runs: new Map(),
    changes: new Map(),
    credentials: new Map(),
    lastCordon: 0,
    bundles: new Map(),
    bundleCopies: new Map(),
    routes: new Map(),
    proxies: new Map(),
    timers: new Map(),
    acme: null,
    notify: null,
    firewall: null,
    encryption: null,
    notified: null,
    backupStorage: null,
    serverTurn: null,
    bundleReplicas: null,
    reachability: null,
    restore: null,
    releases: new Map(),
    dataOperations: new Map(),
    machineData: new Map(),
    attempts: new Map(),
    updateGroups: new Map(),
    packageUpdates: new Map(),
    limits: new Map(),
    projects: new Map(),
    projectRevisions: new Map(),
    corrupt: [],
  };
}

test('a file that a unit refers to is in use', () => {
  expect(unusedUnitFiles(snapshotOf({ a: 5, b: 6 }, ['a']), new Map(), 1000)).toEqual(
    new Map([['b', { revision: 6, since: 1000 }]]),
  );
});

test('how long a file has been unused is carried over', () => {
  const before = unusedUnitFiles(snapshotOf({ a: 5 }, []), new Map(), 1000);
  expect(unusedUnitFiles(snapshotOf({ a: 5 }, []), before, 9000)).toEqual(before);
});

test('the time starts again for a file that was written again or used in between', () => {
  const before = unusedUnitFiles(snapshotOf({ a: 5, b: 6 }, []), new Map(), 1000);
  expect(unusedUnitFiles(snapshotOf({ a: 7, b: 6 }, ['b']), before, 2000)).toEqual(
    new Map([['a', { revision: 7, since: 2000 }]]),
  );
});

test('compaction keeps revisions for the configured time, even if that changes', async () => {
  const clock = new VirtualClock();
  let compactMs: number | null = 120_000;
  const compacted: [minute: number, revision: Revision][] = [];
  const minute = (): number => clock.monotonic() / 60_000;
  const never = new AbortController().signal;
  const garbageCollector = new GarbageCollector({
    // The revision of the store grows by ten each minute.
    view: {
      silentSince: () => null,
      snapshot: () => ({ ...snapshotOf({}, []), revision: 10 * minute() }),
      refresh: () => Promise.reject(new Error('not asked for')),
      atLeast: () => Promise.reject(new Error('not asked for')),
      onChange: () => () => undefined,
      hasMachineChanged: () => false,
      changed: () => {
        throw new Error('not asked for');
      },
      close: () => Promise.resolve(),
    },
    leadership: {
      fence: 1,
      signal: never,
      commit: () => Promise.resolve([]),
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
      compact: async (revision) => {
        compacted.push([minute(), revision]);
        return 'compacted';
      },
      useLease: () => Promise.reject(new Error('not asked for')),
      noteCompaction: () => Promise.reject(new Error('not asked for')),
      resign: () => Promise.resolve(),
    },
    clock,
    log: { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} },
    compactMs: () => compactMs,
  });
  const stop = new AbortController();
  const running = garbageCollector.run(stop.signal);
  await clock.advance(4 * 60_000);
  expect(compacted.splice(0)).toEqual([
    [3, 10],
    [4, 20],
  ]);
  compactMs = 60_000;
  await clock.advance(60_000);
  expect(compacted.splice(0)).toEqual([[5, 40]]);
  compactMs = null;
  await clock.advance(10 * 60_000);
  expect(compacted).toEqual([]);
  compactMs = 60_000;
  await clock.advance(2 * 60_000);
  expect(compacted).toEqual([[17, 160]]);
  stop.abort();
  await running;
});
