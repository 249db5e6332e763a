import type { Policy } from '@muster/core';
import { policyEvent } from './policy-events.ts';

const set = (placement: Policy['placement']): Policy => ({
  placement,
  origin: { by: 'kim@box', at: 7 },
  modRevision: 1,
});

test.each<[string, Policy | null, Policy | null, string | null]>([
  ['set first', null, set('pack'), 'placement is pack (was spread), by kim@box'],
  ['set back', set('pack'), set('spread'), 'placement is spread (was pack), by kim@box'],
  ['deleted by hand', set('pack'), null, 'placement is spread (was pack)'],
  ['set to what it was', set('pack'), set('pack'), null],
  [
    'set to automatic rebalancing',
    set('pack'),
    { ...set('pack'), rebalance: 'auto' },
    'rebalance is auto (was manual), by kim@box',
  ],
  [
    'set to a large etcd',
    null,
    { ...set('spread'), etcd: 'large' },
    'etcd is large (was default), by kim@box',
  ],
  ['set to the default', null, set('spread'), null],
])('%s', (_, before, after, text) => {
  const event = policyEvent({ index: 0, type: 'policy', before, after });
  expect(event?.text ?? null).toBe(text);
});

test('the event has user, time and changes', () => {
  const change = { index: 0, type: 'policy' as const, before: null, after: set('pack') };
  expect(policyEvent(change)).toMatchObject({
    type: 'policy-changed',
    by: 'kim@box',
    time: 7,
    details: { changed: [], from: null, to: { placement: 'pack' } },
  });
});
