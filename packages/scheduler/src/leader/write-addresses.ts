import type { AddressChange, ClusterView, Leadership } from '@muster/core';
import { catchUpMs } from './until-seen.ts';

/** Writes addresses, and waits until the snapshot has them. The next pass would repeat them otherwise. */
export async function writeAddresses(
  {
    view,
    leadership,
  }: {
    readonly view: Pick<ClusterView, 'atLeast' | 'refresh'>;
    readonly leadership: Pick<Leadership, 'writeAddresses'>;
  },
  changes: readonly AddressChange[],
): Promise<void> {
  if (changes.length === 0) return;
  const revision = await leadership.writeAddresses(changes);
  if (revision !== null)
    await view.atLeast(revision, catchUpMs).catch(() => view.refresh(catchUpMs));
}
