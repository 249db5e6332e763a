import type { Policy } from '@muster/core';
import { pickDefined, recordTransition } from '@muster/protocol';
import type { EventContent } from '@muster/protocol';
import type { RecordChangeOf } from './event-parts.ts';

/** Returns null when no setting has changed. Without a record the defaults apply. */
export function policyEvent(change: RecordChangeOf<'policy'>): EventContent | null {
  const was = settingsOf(change.before);
  const changes = Object.entries(settingsOf(change.after))
    .filter(([key, value]) => was[key] !== value)
    .map(([key, value]) => `${key} is ${value} (was ${was[key]})`);
  if (changes.length === 0) return null;
  const { by = null, at: time = null } = change.after?.origin ?? {};
  return {
    type: 'policy-changed',
    time,
    by,
    text: `${changes.join(', ')}${by === null ? '' : `, by ${by}`}`,
    details: recordTransition(change, (each) =>
      pickDefined(each, ['placement', 'rebalance', 'etcd', 'packages', 'dismiss']),
    ),
  };
}

function settingsOf(policy: Policy | null): Readonly<Record<string, string>> {
  const { placement = 'spread', rebalance = 'manual', etcd = 'default' } = policy ?? {};
  return {
    placement,
    rebalance,
    etcd,
    packages: policy?.packages?.join(',') ?? 'empty',
    dismiss: policy?.dismiss?.join(',') ?? 'empty',
  };
}

/** Returns an event if a restore was accepted or its hold has ended, and otherwise null. */
export function restoreEvent(change: RecordChangeOf<'restore'>): EventContent | null {
  const { before, after } = change;
  if (after === null || after.hold === 'held' || after.hold === before?.hold) return null;
  const details = recordTransition(change, ({ id, hold }) => ({ id, hold }));
  if (after.hold === 'over') {
    const text = 'the hold after the restore is over: units are placed again';
    return { type: 'restore-over', text, details };
  }
  const { by = null, at: time = null } = after.acceptedBy ?? {};
  const text = `the restore is accepted${by === null ? '' : `, by ${by}`}`;
  return { type: 'restore-accepted', time, by, text, details };
}
