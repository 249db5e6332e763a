import type { Clock, Leadership, Log, Loss, Revision } from '@muster/core';
import type { brakeRecord } from '../liveness/brake.ts';

export interface LossesStep {
  /** The new content of the `brake` record; null: it stays as it is. */
  readonly record: ReturnType<typeof brakeRecord>;
  readonly recordRevision: Revision;
  readonly endedLosses: readonly Loss[];
}

/** Writes whether the brake stops failover, and removes loss records that are over. */
export async function writeLosses(
  { clock, log }: { readonly clock: Clock; readonly log: Log },
  leadership: Pick<Leadership, 'writeBrake' | 'endLosses'>,
  { record, recordRevision, endedLosses }: LossesStep,
): Promise<void> {
  if (record !== null) {
    const result = await leadership.writeBrake({ ...record, at: clock.now() }, recordRevision);
    const message = record.isOn
      ? 'the brake is on: units of absent machines stay where they are'
      : 'the brake is off';
    if (result === 'committed') log.warn({ ...record }, message);
  }
  if (endedLosses.length > 0) await leadership.endLosses(endedLosses);
}
