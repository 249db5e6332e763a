import type { Policy } from '@muster/core/model/cluster-settings';
import type { EncryptionSettings } from '@muster/core/model/encryption';
import type { FirewallSettings } from '@muster/core/model/firewall';
import { settingsEvent } from './policy-events.ts';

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
  const event = settingsEvent({ index: 0, type: 'policy', before, after });
  expect(event?.text ?? null).toBe(text);
});

test('the event has user, time and changes', () => {
  const change = { index: 0, type: 'policy' as const, before: null, after: set('pack') };
  expect(settingsEvent(change)).toMatchObject({
    type: 'policy-changed',
    by: 'kim@box',
    time: 7,
    details: { changed: [], from: null, to: { placement: 'pack' } },
  });
});

const written = { origin: { by: 'kim@box', at: 7 }, modRevision: 1 };

describe('the firewall', () => {
  const on: FirewallSettings = { isOn: true, allow: [], ...written };
  const eventOf = (before: FirewallSettings | null, after: FirewallSettings) =>
    settingsEvent({ index: 0, type: 'firewall', before, after });

  test('turning it off leaves an event', () => {
    expect(eventOf(on, { ...on, isOn: false })).toMatchObject({
      type: 'firewall-changed',
      by: 'kim@box',
      time: 7,
      text: 'firewall is off (was on), by kim@box',
      details: { changed: ['firewall'], from: { firewall: 'on' }, to: { firewall: 'off' } },
    });
  });

  test('allowing networks leaves an event', () => {
    expect(eventOf(null, { allow: ['192.0.2.0/24', '::1'], ...written })?.text).toBe(
      'firewall-allow is 192.0.2.0/24,::1 (was empty), by kim@box',
    );
  });
});

describe('encryption', () => {
  const on: EncryptionSettings = {
    isOn: true,
    chosenAt: 1,
    stage: 'accept',
    peers: [],
    ...written,
  };
  const eventOf = (changed: Partial<EncryptionSettings>) =>
    settingsEvent({ index: 0, type: 'encryption', before: on, after: { ...on, ...changed } });

  test('turning it off leaves an event', () => {
    expect(eventOf({ isOn: false })).toMatchObject({
      type: 'encryption-changed',
      text: 'encryption is off (was on), by kim@box',
    });
  });

  test('the next stage leaves none', () => {
    expect(eventOf({ stage: 'send' })).toBeNull();
  });

  test('a refusal is not attributed to the user who asked for encryption', () => {
    const event = eventOf({ isOn: false, stage: 'off', refusal: ['a cannot reach b'] });
    expect(event?.text).toBe(
      'encryption is off (was on), as the leader refused it: a cannot reach b',
    );
    expect(event).not.toHaveProperty('by');
  });
});
