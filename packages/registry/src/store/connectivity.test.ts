import { VirtualClock } from '@muster/core/testing/virtual-clock';
import {
  InvalidInputError,
  StoreUnavailableError,
  StoreUntrustedError,
} from '@muster/core/runtime/errors';
import { ConnectivityTracker, leaseElectionGraceMs } from './connectivity.ts';
import { MemberUnavailableError } from './store.ts';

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

test('a broken watch is no outage, but the store is checked before and after its next answer', async () => {
  await answers(2);
  const before = contact.interruptions;
  contact.disturbed();
  expect(contact.interruptions).toBe(before + 1);
  await answers(4);
  expect(contact.interruptions).toBe(before + 2);
  expect(contact.unbrokenSince()).toBe(2_000);
});

describe('after a missed renewal', () => {
  const changes: boolean[] = [];
  const renewAfter = async (ms: number, raftTerm: number): Promise<void> => {
    await clock.advance(ms);
    const renewal = { ttlSeconds: 8, revision: 1, sentAfterMs: 0, raftTerm };
    await contact.recordRenewal(Promise.resolve(renewal));
  };
  const miss = (): Promise<unknown> =>
    contact.recordRenewal(Promise.reject(new MemberUnavailableError('no'))).catch(() => undefined);
  const begin = async (ttlMs: number): Promise<void> => {
    changes.length = 0;
    contact = new ConnectivityTracker(clock, (is) => changes.push(is), leaseElectionGraceMs(ttlMs));
    await renewAfter(0, 2);
    await clock.advance(4_000);
    await miss();
    expect(contact.unbrokenSince()).toBeNull();
  };

  test('an election was no outage', async () => {
    await begin(8_000);
    await renewAfter(500, 3);
    expect(contact.unbrokenSince()).toBe(0);
    expect(changes).toEqual([true]);
  });

  test('the election may show only in the second answer', async () => {
    await begin(8_000);
    await renewAfter(500, 2);
    await renewAfter(2_000, 3);
    expect(contact.unbrokenSince()).toBe(0);
  });

  test('a renewal that fails just after the election is forgiven as well', async () => {
    await begin(8_000);
    const late = contact.recordRenewal(
      clock
        .sleep(600, new AbortController().signal)
        .then(() => Promise.reject(new MemberUnavailableError('no'))),
    );
    late.catch(() => undefined);
    await renewAfter(500, 3);
    await renewAfter(500, 3);
    expect(contact.unbrokenSince()).toBe(0);
  });

  test('a gap without an election breaks the contact, whatever happens later', async () => {
    await begin(8_000);
    await renewAfter(500, 2);
    await renewAfter(2_000, 2);
    await renewAfter(2_000, 3);
    expect(contact.unbrokenSince()).toBe(4_500);
  });

  test.each([
    [8_000, 1_001],
    [4_000, 1],
  ])('with a ttl of %d ms, a longer gap breaks it despite an election', async (ttlMs, ms) => {
    await begin(ttlMs);
    await renewAfter(ms, 3);
    expect(contact.unbrokenSince()).toBe(4_000 + ms);
  });

  test('answers to other calls do not make up for renewals', async () => {
    await begin(8_000);
    await answers(2);
    await miss();
    expect(contact.unbrokenSince()).toBeNull();
    expect(changes).toEqual([true, false]);
  });
});
