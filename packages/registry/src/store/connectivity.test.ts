import { VirtualClock } from '@muster/core/testing';
import { InvalidInputError, StoreUnavailableError, StoreUntrustedError } from '@muster/core';
import { ConnectivityTracker, renewalGraceMs } from './connectivity.ts';
import { NoAnswerError } from './store.ts';

let clock: VirtualClock;
let contact: ConnectivityTracker;
beforeEach(() => {
  clock = new VirtualClock();
  contact = new ConnectivityTracker(clock);
});

/** Records an answer every 2 s, like the renewals of a lease. */
async function answers(seconds: number): Promise<void> {
  for (let i = 0; i < seconds; i += 2) {
    await clock.advance(2_000);
    contact.answered();
  }
}

test('contact begins with the first answer', async () => {
  expect(contact.unbrokenSince()).toBeNull();
  expect(contact.answeredAt()).toBeNull();
  await answers(2);
  await answers(60);
  expect(contact.unbrokenSince()).toBe(2_000);
  expect(contact.answeredAt()).toBe(62_000);
});

test('a missing answer ends the contact, and the time of the last answer stays known', async () => {
  await answers(4);
  await clock.advance(500);
  contact.failed();
  expect(contact.unbrokenSince()).toBeNull();
  expect(contact.answeredAt()).toBe(4_000);
  await answers(2);
  expect(contact.unbrokenSince()).toBe(6_500);
});

test.each(['suspended', 'stopped'])(
  'contact begins again after the process was %s for an hour',
  async () => {
    await answers(60);
    await clock.jump(3_600_000);
    contact.answered();
    expect(contact.unbrokenSince()).toBe(clock.monotonic());
  },
);

test.each<[string, Error, boolean]>([
  ['a refusal', new InvalidInputError('no'), true],
  ['a store that is another one', new StoreUntrustedError('no'), true],
  ['silence', new StoreUnavailableError('no'), false],
])('%s: is an answer: %s', async (_, error, isAnswer) => {
  await expect(contact.record(Promise.reject(error))).rejects.toBe(error);
  expect(contact.answeredAt() !== null).toBe(isAnswer);
});

describe('while etcd elects a leader', () => {
  const changes: boolean[] = [];
  const renew = (): Promise<unknown> =>
    contact.recordRenewal(Promise.resolve({ ttlSeconds: 8, revision: 1, sentAfterMs: 0 }));
  const miss = (): Promise<unknown> =>
    contact.recordRenewal(Promise.reject(new NoAnswerError('no'))).catch(() => undefined);
  const begin = async (ttlMs: number): Promise<void> => {
    changes.length = 0;
    contact = new ConnectivityTracker(clock, (is) => changes.push(is), renewalGraceMs(ttlMs));
    await renew();
    await clock.advance(4_000);
    await miss();
  };

  test('a missed renewal and a broken watch are no outage, but the store is checked', async () => {
    await begin(8_000);
    const before = contact.interruptions;
    contact.disturbed();
    expect(contact.unbrokenSince()).toBe(0);
    await clock.advance(500);
    await renew();
    await answers(10);
    expect(contact.unbrokenSince()).toBe(0);
    expect(contact.interruptions).toBe(before + 1);
    expect(changes).toEqual([true]);
  });

  test('a gap that could cost a healthy machine its lease is an outage at once', async () => {
    await begin(8_000);
    await clock.advance(1_001);
    expect(contact.unbrokenSince()).toBeNull();
    await renew();
    expect(contact.unbrokenSince()).toBe(5_001);
  });

  test('answers to other calls do not make up for renewals', async () => {
    await begin(8_000);
    await answers(2);
    await miss();
    expect(contact.unbrokenSince()).toBeNull();
    expect(changes).toEqual([true, false]);
  });

  test('a short ttl leaves no room for a missed renewal', async () => {
    await begin(4_000);
    expect(contact.unbrokenSince()).toBeNull();
  });
});
