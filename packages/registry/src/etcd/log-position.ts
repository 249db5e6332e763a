import { EtcdPermissionDeniedError, GRPCNotImplementedError } from 'etcd3';
import type { Etcd3, IStatusResponse } from 'etcd3';
import type { RaftLogPosition } from '../store/store.ts';

/**
 * The requests of one read must reach the same member. Behind a load balancer they may not, and are
 * then repeated up to this many times.
 */
const maxAttempts = 10;

interface Calls {
  readonly kv: Pick<Etcd3['kv'], 'range'>;
  readonly maintenance: Pick<Etcd3['maintenance'], 'status'>;
}

/**
 * Reads the position of etcd's raft log. All numbers of one position come from the same member,
 * because members lag behind each other.
 * @param key - any key that this client may read
 */
export async function readRaftLogPosition(member: Calls, key: string): Promise<RaftLogPosition> {
  for (let attempt = 1; ; attempt += 1) {
    // This read is linearizable, so the member has then applied all that any client has seen.
    const { header } = await member.kv.range({ key: Buffer.from(key), keys_only: true });
    const etcdCluster = header.cluster_id;
    const first = await statusOf(member);
    const second = first && (await statusOf(member));
    if (first === null || second === null) return { etcdCluster };
    const members = new Set([header, first.header, second.header].map((one) => one.member_id));
    if (members.size === 1) {
      return {
        etcdCluster,
        // etcd may write between the requests, so each bound uses an earlier and a later response.
        atLeast: Number(first.raftAppliedIndex) - Number(second.header.revision),
        atMost: Number(second.raftIndex) - Number(first.header.revision),
      };
    }
    if (attempt === maxAttempts) return { etcdCluster };
  }
}

/** Returns null if etcd lacks the status call, or allows it only to root (3.5.28 to 31). */
async function statusOf({ maintenance }: Calls): Promise<IStatusResponse | null> {
  try {
    return await maintenance.status();
  } catch (error) {
    const isRefused = error instanceof EtcdPermissionDeniedError;
    if (isRefused || error instanceof GRPCNotImplementedError) return null;
    throw error;
  }
}
