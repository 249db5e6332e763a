import type { EtcdIdentityRecord, RaftLogIdentity } from '@muster/core/interfaces/local-state';
import type { RaftLogPosition } from '../store/store.ts';

/** The lowest log position that the known store can have now. See `RaftLogPosition`. */
interface LogFloor {
  /** etcd's own cluster id, or null if it is not known. */
  readonly etcdCluster: string | null;
  readonly surplus: number;
}

export function raftLogLowerBound(known: Pick<EtcdIdentityRecord, 'revision' | 'log'>): LogFloor {
  // If the log was never read, the only safe bound is that it had 0 entries at that revision.
  return known.log ?? { etcdCluster: null, surplus: -known.revision };
}

/** Returns why the raft log shows that this is not the known store, or null if it does not. */
export function raftLogProblem(
  floor: LogFloor,
  { etcdCluster, atMost }: RaftLogPosition,
): string | null {
  if (floor.etcdCluster !== null && floor.etcdCluster !== etcdCluster) {
    return `it is etcd cluster ${etcdCluster}, not ${floor.etcdCluster}: it was restored from a backup or is another one`;
  }
  if (atMost === undefined || atMost >= floor.surplus) return null;
  return 'its log began again: it was restored from a backup or is another one';
}

export function nextRaftLogIdentity(
  floor: LogFloor,
  { etcdCluster, atLeast = floor.surplus }: RaftLogPosition,
): RaftLogIdentity {
  return { etcdCluster, surplus: Math.max(floor.surplus, atLeast) };
}
