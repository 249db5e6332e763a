import { raftLogLowerBound, raftLogProblem, nextRaftLogIdentity } from './store-log.ts';

/** Returns the position of a log that has this many entries at this revision. */
function at(
  entries: number,
  revision: number,
  etcdCluster = '1',
): { etcdCluster: string; atLeast: number; atMost: number } {
  return { etcdCluster, atLeast: entries - revision, atMost: entries - revision };
}
const ofOldVersion = { revision: 12 };
const known = {
  revision: 12,
  log: nextRaftLogIdentity(raftLogLowerBound(ofOldVersion), at(18, 12)),
};

// etcd 3.4.23 and 3.5.16 reported these numbers.
test.each([
  ['nothing has happened', at(18, 12)],
  ['it was restarted: a new leader writes entries', at(20, 12)],
  ['more was written', at(30, 22)],
])('%s: it does not count as a restore', (_, position) => {
  expect(raftLogProblem(raftLogLowerBound(known), position)).toBeNull();
  expect(raftLogProblem(raftLogLowerBound(ofOldVersion), position)).toBeNull();
});

test.each([
  ['restored with the revision of the backup', at(4, 9)],
  ['and written to since', at(12, 17)],
  ['restored with a raised revision', at(5, 1_000_000_009)],
  ['restored as another cluster', at(100, 50, '2')],
])('%s: the restore is detected', (_, position) => {
  expect(raftLogProblem(raftLogLowerBound(known), position)).toMatch(/restored from a backup/);
});

test('the record of an older version is enough to detect a restore with a raised revision', () => {
  expect(raftLogProblem(raftLogLowerBound(ofOldVersion), at(5, 1_000_000_009))).toMatch(
    /began again/,
  );
});

test('an accepted restore is not detected again, even if an older version accepted it', () => {
  const accepted = { revision: 1_000_000_020 };
  expect(raftLogProblem(raftLogLowerBound(accepted), at(40, 1_000_000_030))).toBeNull();
});

test('wide bounds, which occur while etcd is writing, do not cause distrust', () => {
  const before = nextRaftLogIdentity(raftLogLowerBound(ofOldVersion), {
    etcdCluster: '1',
    atLeast: 2,
    atMost: 9,
  });
  const floor = raftLogLowerBound({ revision: 12, log: before });
  expect(raftLogProblem(floor, { etcdCluster: '1', atLeast: -3, atMost: 2 })).toBeNull();
  expect(nextRaftLogIdentity(before, { etcdCluster: '1', atLeast: -3, atMost: 2 }).surplus).toBe(2);
});
