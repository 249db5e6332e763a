import type { RouteClaimWrite } from '@muster/core/model/route';
import type { Revision } from '@muster/core/model/unit';
import type { StoredKey } from '../store/store.ts';
import { batchWrites, etcdTxnLimits, recordWrite } from './conditional-writes.ts';
import type { ConditionalWrite, WriteOutcome } from './conditional-writes.ts';
import type { EtcdKeyBuilder } from './keys.ts';
import { encodeRouteHost, parseRouteHost } from './route-codec.ts';

interface Access {
  readonly keys: EtcdKeyBuilder;
  readonly read: (keys: readonly string[]) => Promise<ReadonlyMap<string, StoredKey>>;
  readonly write: (changes: readonly ConditionalWrite[]) => Promise<readonly WriteOutcome[]>;
}

/** This reserves two operations: for `last-claim`, and for the check of a restore's hold. */
const limits = { ...etcdTxnLimits, maxOps: etcdTxnLimits.maxOps - 2 };

/**
 * Writes which project owns each route host, and then the changes, in one transaction if they fit.
 * Each transaction compares and changes `last-claim`, so no other claim can interleave. A conflict
 * or a crash stops halfway, and can leave records of unused hosts, which anybody may claim.
 * @returns one outcome for each change
 */
export async function writeWithDomainClaim(
  { keys, read, write }: Access,
  changes: readonly ConditionalWrite[],
  { lastClaim, owners }: RouteClaimWrite,
): Promise<readonly WriteOutcome[]> {
  const found = await read([...owners.keys()].map((host) => keys.route(host)));
  const hosts = [...owners].flatMap(([host, project]) => {
    const stored = found.get(keys.route(host));
    const parsed = stored && parseRouteHost(host, stored);
    if (parsed?.type === 'malformed') return [];
    const record = { host, paths: [], ...parsed?.record, project };
    return recordWrite(keys.route(host), stored?.modRevision ?? 0, record, encodeRouteHost);
  });
  const batches = batchWrites([...hosts, ...changes], limits);
  // With several transactions, check first, so that no host is claimed for stale changes.
  if (hosts.length > 0 && batches.length > 1 && (await isOutdated(read, changes)))
    return changes.map(() => ({ type: 'conflict' }));
  const outcomes: WriteOutcome[] = [];
  let last: WriteOutcome = { type: 'written', revision: lastClaim };
  for (const batch of batches) {
    if (last.type === 'written')
      last = (await write([together(keys, batch, last.revision)]))[0] ?? { type: 'fenced' };
    outcomes.push(...batch.map(() => last));
  }
  return outcomes.slice(hosts.length);
}

async function isOutdated(
  read: Access['read'],
  changes: readonly ConditionalWrite[],
): Promise<boolean> {
  const expected = changes.flatMap(({ expect }) => [...expect]);
  const found = await read(expected.map(([key]) => key));
  return expected.some(([key, revision]) => (found.get(key)?.modRevision ?? 0) !== revision);
}

function together(
  keys: EtcdKeyBuilder,
  batch: readonly ConditionalWrite[],
  lastClaim: Revision,
): ConditionalWrite {
  const mark = recordWrite(keys.lastClaim, lastClaim, {}, (_, nonce) => JSON.stringify({ nonce }));
  const all = [...batch, mark];
  return {
    expect: new Map(all.flatMap(({ expect }) => [...expect])),
    whileExists: batch.flatMap(({ whileExists = [] }) => whileExists),
    ops: [...new Map(all.flatMap(({ ops }) => ops.map((op) => [op.key, op] as const))).values()],
    // Prefer the change's own nonce: after a lost response, `last-claim` may be overwritten.
    nonce: batch.at(-1)?.nonce ?? mark.nonce,
  };
}
