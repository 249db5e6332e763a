import type { Machine } from '@muster/core/model/machine';
import { encodeLoss, parsePresence } from '../records/codec.ts';
import { newNonce } from '../store/nonce.ts';
import { get, put, remove } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';

interface HandOverOptions extends StoreContext {
  /** The machine that is shutting down. */
  readonly machine: Pick<Machine, 'id' | 'hostname'>;
  /** The lease of the machine's records. */
  readonly lease: string;
}

/**
 * Removes the presence of a machine whose units have all ended. The same transaction records that
 * the machine has shut down, so that the leader starts the units elsewhere at once.
 *
 * If no other machine can take the units, the whole cluster is shutting down and nothing is
 * recorded. Otherwise the machine that boots first would get all units. Without the record, absent
 * machines count as lost, as after a power cut, and the brake may stop their failover.
 * @throws {StoreUnavailableError}
 */
export async function deregisterMachine(options: HandOverOptions): Promise<void> {
  const { store, keys, clock, lease } = options;
  const { id, hostname } = options.machine;
  const { gets } = await store.txn({ success: [get(keys.range('machine'))] });
  const hasOthers = gets[0]?.keys.some((stored) => {
    const path = keys.path(stored.key);
    if (path.type !== 'machine' || path.machine === id) return false;
    const parsed = parsePresence(path.machine, stored);
    return parsed.type === 'malformed' || parsed.record.machine.awaySince === null;
  });
  const origin = { by: `musterd@${hostname}`, at: clock.now() };
  const loss = { machine: id, isForgotten: false, hasShutDown: true, origin } as const;
  const putLoss = put(keys.loss(id), encodeLoss(loss, newNonce()));
  await store.txn({
    // If another boot or a clone has taken over the record, this machine must not remove it.
    compare: [{ target: 'lease', key: keys.machine(id), equals: lease }],
    success: [remove(keys.machine(id)), ...(hasOthers === true ? [putLoss] : [])],
  });
  // Revoking the lease also removes the states of this machine's units.
  await store.revokeLease(lease);
}
