import { isDeepStrictEqual } from 'node:util';
import type { EventContent } from '@muster/protocol/schemas/event';
import { recordTransition, shortMachineId } from '@muster/protocol/schemas/transition';
import type { RecordChangeOf } from './event-parts.ts';

/** Returns null if the value is unchanged, for example when its trial period ends. */
export function credentialEvent(change: RecordChangeOf<'credential'>): EventContent | null {
  const { name, before, after } = change;
  const restartsUnits = after !== null && after.restartRevision === after.modRevision;
  const wasKeeping = before?.formerSlot !== undefined && !restartsUnits;
  if (wasKeeping && isDeepStrictEqual(before.origin, after?.origin)) return null;
  const details = { name, restartsUnits };
  if (after === null) {
    const text = `the secret ${name} is removed`;
    return { details, type: 'credential-removed', text };
  }
  const { by, at: time = null } = after.origin;
  const { rollback: reason = null } = after;
  const text =
    reason === null
      ? `${by} has set the secret ${name}${restartsUnits ? '' : ', without restarts'}`
      : `the secret ${name} is rolled back: ${reason}`;
  return { details, type: 'credential-set', time, by, reason, text };
}

/** Returns an event if the machine that has a sticky unit's data has changed. */
export function stickyPinEvent(change: RecordChangeOf<'home'>): EventContent | null {
  const { unit, before, after } = change;
  const pin = after ?? before;
  if (pin === null || before?.machine === after?.machine) return null;
  return {
    type: 'home-changed',
    time: after?.origin?.at ?? null,
    unit,
    machine: pin.machine,
    by: after?.origin?.by ?? null,
    text: `${unit} ${after === null ? 'no longer keeps' : 'keeps'} its data on ${shortMachineId(pin.machine)}`,
    details: recordTransition(change, ({ machine }) => ({ machine })),
  };
}
