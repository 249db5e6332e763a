import type { EventContent } from '@muster/protocol/schemas/event';
import { recordTransition, shortMachineId } from '@muster/protocol/schemas/transition';
import type { RecordChangeOf } from './event-parts.ts';

/**
 * The brake stops failover when many machines vanish at once. Returns null when it stays off, or
 * when its record was deleted by hand. If it stays on for other machines than before, there is
 * another event `brake-on`.
 */
export function brakeEvent(change: RecordChangeOf<'brake'>): EventContent | null {
  const { before, after } = change;
  if (after === null || (!after.isOn && before?.isOn !== true)) return null;
  const { isOn, machines, reason, at } = after;
  const held = machines.map(shortMachineId).join(', ');
  const text = isOn
    ? `failover is paused, ${reason}: units of ${held} stay where they are`
    : `failover is not paused, ${reason}: units of machines that are down are placed elsewhere`;
  return {
    type: isOn ? 'brake-on' : 'brake-off',
    time: at,
    reason,
    text,
    details: recordTransition(change, (brake) => ({ isOn: brake.isOn, machines: brake.machines })),
  };
}

/**
 * Returns null when the record was removed, because the machine is back or has no assignments any
 * more. Also null when the machine wrote the record at its shutdown, which has an event of its own.
 */
export function machineLossEvent(change: RecordChangeOf<'loss'>): EventContent | null {
  const { machine, before, after } = change;
  if (after === null || (after.hasShutDown === true && !after.isForgotten)) return null;
  const { by, at: time = null } = after.origin;
  if (before !== null && before.isForgotten === after.isForgotten) return null;
  const what = after.isForgotten ? 'is removed' : 'is accepted as lost';
  return {
    type: after.isForgotten ? 'machine-forgotten' : 'loss-accepted',
    time,
    machine,
    by,
    text: `machine ${shortMachineId(machine)} ${what}, by ${by}: its units are placed elsewhere`,
    details: recordTransition(change, ({ isForgotten }) => ({ isForgotten })),
  };
}
