import { formatTimeSpan } from '@muster/core';
import { recordTransition } from '@muster/protocol';
import type { EventContent } from '@muster/protocol';
import type { RecordChangeOf } from './event-parts.ts';

/** Returns null when the settings of the group are as before. */
export function osUpdateGroupEvent(change: RecordChangeOf<'updates'>): EventContent | null {
  const { group, before, after } = change;
  const details = recordTransition(
    change,
    ({ name, slots, zone = null, window = null, settleMs, paused }) => {
      return { name, slots, zone, window, settleMs, isPaused: paused !== undefined };
    },
  );
  const common = { type: 'updates-changed', details } as const;
  const updates = `the updates of the group ${group}`;
  if (after === null) return { ...common, text: `${updates} are off` };
  if (before !== null && details.changed.length === 0) return null;
  const { slots, zone = '', window = '', settleMs, paused } = after;
  const { by, at: time = null } = after.origin;
  const text = details.changed.includes('isPaused')
    ? `${by} has ${paused === undefined ? 'resumed' : 'paused'} ${updates}`
    : `${by} has set ${updates}: slots=${slots} zone=${zone} window="${window}" settle=${formatTimeSpan(settleMs)}`;
  return { ...common, time, by, text };
}
