import { chunksFittingTxn, maxPutsOnLease } from '../records/txn-chunks.ts';
import { get, LeaseGoneError, put, unchanged, getKey } from '../store/store.ts';
import type { Get, RangePage } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';

interface MoveRecordsOptions extends Pick<StoreContext, 'store' | 'keys'> {
  readonly machine: string;
  /** The new value of the presence record. */
  readonly value: string;
  readonly from: string;
  readonly to: string;
}

type StateMove = Omit<MoveRecordsOptions, 'value'>;

const statesPerTxn = 60;

/**
 * Moves a machine's presence, states, `copy/` keys and proxy records to another lease.
 * @throws {StoreUnavailableError}
 * @throws {LeaseGoneError} The presence is on neither of the two leases.
 */
export async function moveRecordsToLease(options: MoveRecordsOptions): Promise<void> {
  const { store, keys, machine, value, from, to } = options;
  const key = keys.machine(machine);
  const reads = readLeased(options);
  const moved = await store.txn({
    compare: [{ target: 'lease', key, equals: from }],
    success: [put(key, value, to), ...reads],
    // If the response to an earlier attempt was lost, the record is already on the new lease.
    failure: [getKey(key), ...reads],
  });
  const isThere = moved.succeeded || moved.gets[0]?.keys[0]?.lease === to;
  if (!isThere) {
    throw new LeaseGoneError(
      `the presence of ${machine} in etcd no longer belongs to this musterd`,
    );
  }
  await moveAllStates(options, moved.gets.slice(-reads.length));
}

/** Moves a machine's records that are still on the old lease. @throws {StoreUnavailableError} */
export async function moveStatesToLease(options: StateMove): Promise<void> {
  const { gets } = await options.store.txn({ success: readLeased(options) });
  await moveAllStates(options, gets);
}

function readLeased({ keys, machine }: StateMove): Get[] {
  return [
    get(keys.range('state', machine)),
    get(keys.range('copy', machine)),
    get(keys.range('proxied', machine)),
    getKey(keys.proxy(machine)),
  ];
}

async function moveAllStates(options: StateMove, pages: readonly RangePage[]): Promise<void> {
  const size = Math.min(statesPerTxn, maxPutsOnLease(pages.flatMap(({ keys }) => keys).length));
  for (const { keys } of pages) {
    const states = keys.filter(({ lease }) => lease === options.from);
    for (const part of chunksFittingTxn(states, size)) {
      await options.store.txn({
        // If another process has changed one of these states since the read, none of them is moved.
        compare: part.map(({ key, modRevision }) => unchanged(key, modRevision)),
        success: part.map(({ key, value }) => put(key, value, options.to)),
      });
    }
  }
}
