import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Identity } from '@muster/core/model/access';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { parseHolder } from '../records/access-codec.ts';
import { parseClusterIdRecord } from '../records/codec.ts';
import { recordOrNull } from '../records/kind.ts';
import { get } from '../store/store.ts';
import type { Store } from '../store/store.ts';
import { ClusterRecordCache } from './cluster-model.ts';
import { diffKeys } from './diff.ts';
import { readAllPages } from './read-pages.ts';
import type { StoreContext } from './store-context.ts';

export interface LastKnownCluster {
  readonly snapshot: ClusterSnapshot;
  readonly holders: readonly Identity[];
}

/** A page of the largest unit files has to fit into one gRPC message. */
const pageSize = 100;

/**
 * Reads the cluster from the data of one member of etcd, which needs no majority. The member may
 * lag, so the result passes by the identity check and the caches, on which decisions rest.
 * @throws {StoreUnavailableError} also if the member does not hold this machine's cluster
 */
export async function readLastKnownCluster(
  member: Pick<Store, 'txn'>,
  { keys, identity }: Pick<StoreContext, 'keys' | 'identity'>,
): Promise<LastKnownCluster> {
  const options = { limit: pageSize, isSerializable: true };
  const { gets, revision } = await member.txn({ success: [get(keys.all, options)] });
  const stored = await readAllPages(member, gets, { ranges: [keys.all], revision, ...options });

  const clusterKey = stored.get(keys.cluster);
  const cluster = recordOrNull(clusterKey && parseClusterIdRecord(clusterKey));
  if (cluster === null || cluster.id !== (await identity.known())?.clusterId)
    throw new StoreUnavailableError('etcd: the member does not have the data of this cluster');

  const model = new ClusterRecordCache(keys);
  model.apply(diffKeys(new Map(), new Map(), stored), () => undefined);
  const holders = [...stored.values()]
    .filter(({ key }) => keys.path(key).type === 'holder')
    .flatMap((each) => recordOrNull(parseHolder(each)) ?? []);
  return { snapshot: model.snapshot(revision, cluster.id), holders };
}
