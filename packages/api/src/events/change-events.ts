import { describeChangeFailure, describeRollback } from '@muster/core';
import type { ChangeFailure } from '@muster/core';
import { shortMachineId } from '@muster/protocol';
import type { EventContent } from '@muster/protocol';
import type { RecordChangeOf } from './event-parts.ts';

/** Returns an event if a failure was added or cleared, or more copies were rolled back. */
export function rollingUpdateEvent(change: RecordChangeOf<'change'>): EventContent | null {
  const { name, before, after } = change;
  const [then, now] = [before?.failures ?? [], after?.failures ?? []];
  const event = (
    type: Extract<EventContent['type'], `change-${string}`>,
    { unit, machine, reason, hash, code, invocationId, rolledBack }: ChangeFailure,
    what: string,
  ): EventContent => {
    const details = { name, hash, code, invocationId, rolledBack };
    const text = `the rolling change of ${name} ${what}`;
    return { type, unit, machine, reason, text, details };
  };
  for (const failure of now) {
    const known = then.find(({ id }) => id === failure.id);
    const back = describeRollback(failure.rolledBack.slice(known?.rolledBack.length ?? 0));
    if (known === undefined) {
      const why = describeChangeFailure({ ...failure, machine: shortMachineId(failure.machine) });
      const suffix = back === null ? '' : `; ${back}`;
      return event('change-failed', failure, `has failed: ${why}${suffix}`);
    }
    if (back !== null) return event('change-rolled-back', failure, `is ${back}`);
  }
  const gone = then.find(({ id }) => !now.some((failure) => failure.id === id));
  if (gone === undefined) return null;
  return event('change-cleared', gone, `is no longer held back by the failure of ${gone.unit}`);
}
