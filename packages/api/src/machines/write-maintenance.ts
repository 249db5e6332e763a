import type { ClusterSnapshot, Maintenance } from '@muster/core';
import { HttpError } from '../http/http-error.ts';
import type { Writer } from '../http/context.ts';

type Content = Omit<Maintenance, 'machine' | 'modRevision'>;

/** How often to try again when another client has changed the record in the meantime. */
const maxAttempts = 5;

/**
 * Changes what is stored about the maintenance of a machine.
 * @param change - returns the new record, or null to remove it
 * @returns the snapshot from which this was decided, and the revision of the write
 * @throws {HttpError} 409 when others keep changing the record; nothing was written then
 */
export async function writeMaintenance(
  { units, clock, signal }: Writer,
  machine: string,
  change: (stored: Maintenance | undefined, snapshot: ClusterSnapshot) => Content | null,
): Promise<{ readonly snapshot: ClusterSnapshot; readonly revision: number }> {
  const view = await units.cluster();
  for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
    const snapshot = view.snapshot();
    const stored = snapshot.maintenance.get(machine);
    const next = change(stored, snapshot);
    const written = await units.writeMaintenance(machine, next, stored?.modRevision ?? 0);
    if (written.type === 'written') return { snapshot, revision: written.revision };
    // The snapshot does not contain the other client's change yet.
    await clock.sleep(100, signal);
  }
  const message = `the maintenance of ${machine} is being changed by others, try again`;
  throw new HttpError(409, 'conflict', message);
}

/** The part of a record that outlasts cordons, drains and reboots. */
export function rebootHistory(stored: Maintenance | undefined): Pick<Content, 'futileReboots'> {
  return stored?.futileReboots === undefined ? {} : { futileReboots: stored.futileReboots };
}
