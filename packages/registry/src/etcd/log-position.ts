import { EtcdPermissionDeniedError, GRPCNotImplementedError } from 'etcd3';
import type { Etcd3 } from 'etcd3';
import type { LogPosition } from '../store/store.ts';

/**
 * The requests of one read must reach the same member. Behind a load balancer they may not, and are
 * then repeated up to this many times.
 */
const maxAttempts = 10;

/**
 * Reads the position of etcd's raft log. All numbers of one position come from the same member,
 * because members lag behind each other. null: etcd refuses to report it or does not support it.
 * @param key - any key that this client may read
 */
export async function readLogPosition(member: Etcd3, key: string): Promise<LogPosition | null> {
  try {
    return await readFrom(member, key);
  } catch (error) {
    const isRefused = error instanceof EtcdPermissionDeniedError;
    if (isRefused || error instanceof GRPCNotImplementedError) return null;
    throw error;
  }
}

async function readFrom(member: Etcd3, key: string): Promise<LogPosition | null> {
  for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
    // This read is linearizable: afterwards the member has applied everything that any client has
    // read before.
    const { header } = await member.kv.range({ key: Buffer.from(key), keys_only: true });
    const first = await member.maintenance.status();
    const second = await member.maintenance.status();
    const members = new Set([header, first.header, second.header].map((one) => one.member_id));
    if (members.size > 1) continue;
    return {
      etcdCluster: header.cluster_id,
      // etcd may write between the requests, so each bound combines an earlier and a later answer.
      atLeast: Number(first.raftAppliedIndex) - Number(second.header.revision),
      atMost: Number(second.raftIndex) - Number(first.header.revision),
    };
  }
  return null;
}
