import type { ChangeFailure } from '@muster/core/model/rolling-update';
import { describeErrorCheck } from '@muster/core/routes/error-limit';
import { describeChangeFailure, describeRollback } from '@muster/core/status/change-phrases';
import type { EventContent } from '@muster/protocol/schemas/event';
import { shortMachineId } from '@muster/protocol/schemas/transition';
import type { RecordChangeOf } from './event-parts.ts';

/** Returns an event if a failure was added or cleared, copies were rolled back, or a check ended. */
export function rollingUpdateEvent(change: RecordChangeOf<'change'>): EventContent | null {
  const { name, before, after } = change;
  const [then, now] = [before?.failures ?? [], after?.failures ?? []];
  const event = (
    type: Extract<EventContent['type'], `change-${'failed' | 'rolled-back' | 'cleared'}`>,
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
  if (gone === undefined) return errorCheckEvent(change);
  return event('change-cleared', gone, `is no longer held back by the failure of ${gone.unit}`);
}

function errorCheckEvent({ name, before, after }: RecordChangeOf<'change'>): EventContent | null {
  for (const { id, errorCheck } of after?.requests ?? []) {
    const known = before?.requests.find((each) => each.id === id)?.errorCheck;
    if (errorCheck?.counts === undefined || known?.counts !== undefined) continue;
    const text = describeErrorCheck(name, errorCheck);
    return { type: 'change-checked', unit: name, text, details: { name, ...errorCheck } };
  }
  return null;
}
