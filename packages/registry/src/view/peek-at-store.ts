import type { Assignment } from '@muster/core/model/assignment';
import type { Revision } from '@muster/core/model/unit';
import { StoreUntrustedError } from '@muster/core/runtime/errors';
import { parseAssignment, parseClusterIdRecord } from '../records/codec.ts';
import { createKeyBuilder } from '../records/keys.ts';
import { get, getKey } from '../store/store.ts';
import type { Store } from '../store/store.ts';

export interface UnverifiedStoreRead {
  /** Null if the store holds no cluster. */
  readonly clusterId: string | null;
  readonly revision: Revision;
  /** The assignments of the machine, by unit. */
  readonly assignments: ReadonlyMap<string, Assignment>;
}

/**
 * Reads what a store has for a machine, without trusting it. Unlike a registry, it creates no
 * cluster in an empty store.
 * @throws {StoreUntrustedError} if the record of the cluster does not parse
 */
export async function readEtcdUnverified(
  store: Store,
  prefix: string,
  machine: string,
): Promise<UnverifiedStoreRead> {
  const keys = createKeyBuilder(prefix);
  const { gets, revision } = await store.txn({
    success: [getKey(keys.cluster), get(keys.range('assignment', machine))],
  });
  const stored = gets[0]?.keys[0];
  const cluster = stored && parseClusterIdRecord(stored);
  if (cluster?.type === 'malformed')
    throw new StoreUntrustedError(`${keys.cluster} ${cluster.problem}: repair it with etcdctl`);
  const assignments = new Map<string, Assignment>();
  for (const each of gets[1]?.keys ?? []) {
    const unit = each.key.slice(each.key.lastIndexOf('/') + 1);
    const parsed = parseAssignment({ machine, unit }, each);
    if (parsed.type === 'parsed') assignments.set(unit, parsed.record);
  }
  return { clusterId: cluster?.record.id ?? null, revision, assignments };
}
