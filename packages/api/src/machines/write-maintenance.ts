import type { ClusterSnapshot, Maintenance } from '@muster/core';
import type { WriteContext } from '../http/context.ts';
import { retryWithSnapshot } from '../http/retry.ts';

type Content = Omit<Maintenance, 'machine' | 'modRevision'>;

/**
 * Changes what is stored about the maintenance of a machine.
 * @param change - returns the new record, or null to remove it
 * @returns the snapshot from which this was decided, and the revision of the write
 * @throws {HttpError} 409 when others keep changing the record; nothing was written then
 */
export async function writeMaintenance(
  writer: WriteContext,
  machine: string,
  change: (stored: Maintenance | undefined, snapshot: ClusterSnapshot) => Content | null,
): Promise<{ readonly snapshot: ClusterSnapshot; readonly revision: number }> {
  const message = `the maintenance of ${machine} is being changed by others, try again`;
  return retryWithSnapshot(writer, message, async (snapshot) => {
    const stored = snapshot.maintenance.get(machine);
    const next = change(stored, snapshot);
    const written = await writer.units.writeMaintenance(machine, next, stored?.modRevision ?? 0);
    return written.type === 'written' ? { snapshot, revision: written.revision } : null;
  });
}

/** Returns the count of futile reboots, which must survive cordons, drains and reboots. */
export function rebootHistory(stored: Maintenance | undefined): Pick<Content, 'futileReboots'> {
  return stored?.futileReboots === undefined ? {} : { futileReboots: stored.futileReboots };
}
