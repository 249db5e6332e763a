import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryStore } from '../memory/memory-store.ts';
import { storeWithLeaseRetries } from './renewal-retries.ts';
import { MemberUnavailableError } from './store.ts';
import type { Store } from './store.ts';

/** The ms that etcd takes to answer, or that it refuses the connection. */
type Etcd = number | 'refuses';

/** Renews a lease every 2 s. Returns how often each renewal was sent. */
async function attemptsWith(rounds: readonly Etcd[]): Promise<number[]> {
  const clock = new VirtualClock();
  const { signal } = new AbortController();
  let etcd: Etcd = 0;
  let attempts = 0;
  const renewLease: Store['renewLease'] = async (_, deadlineMs) => {
    attempts += 1;
    const ms = etcd;
    if (ms !== 'refuses') await clock.sleep(Math.min(ms, deadlineMs), signal);
    if (ms === 'refuses' || ms > deadlineMs) throw new MemberUnavailableError('no answer');
    return { ttlSeconds: 8, revision: 1, raftTerm: 1, sentAfterMs: 0 };
  };
  const direct = new MemoryStore().connect('a');
  const store = storeWithLeaseRetries(clock, { ...direct, renewLease }, signal);
  const counts: number[] = [];
  for (etcd of rounds) {
    attempts = 0;
    await Promise.allSettled([store.renewLease('1', 2_000), clock.advance(2_000)]);
    counts.push(attempts);
  }
  return counts;
}

const never = Infinity;

test.each<[string, Etcd[], number[]]>([
  ['a sudden silence gets all attempts', [5, never, never], [1, 5, 5]],
  ['a slow etcd gets fewer', [900, 900, 900, 1_500], [3, 3, 1, 2]],
  ['so does one that is beginning to be slow', [150, 150, 900], [1, 1, 1]],
  ['one slow answer changes nothing', [900, never], [3, 5]],
  ['a slow member that dies is still passed over', [900, 900, never], [3, 3, 2]],
  [
    'a long silence gets one, until an answer',
    [never, never, never, never, 5, never],
    [5, 5, 5, 1, 1, 5],
  ],
  ['a refused attempt is always repeated', [never, never, never, 'refuses'], [5, 5, 5, 5]],
])('%s', async (_, rounds, expected) => {
  expect(await attemptsWith(rounds)).toEqual(expected);
});

test.each([
  [true, 2_020],
  [false, 7_600],
])(
  'the store waits 6 s for a member; an urgent (%s) renewal ends at %i ms',
  async (isUrgent, ms) => {
    const [clock, { signal }] = [new VirtualClock(), new AbortController()];
    const renewLease = async (): Promise<never> => {
      await clock.sleep(6_000, signal);
      throw new MemberUnavailableError('no answer');
    };
    const direct = new MemoryStore().connect('a');
    const store = storeWithLeaseRetries(clock, { ...direct, renewLease }, signal, () => isUrgent);
    const failedAt = store.renewLease('1', 2_000).catch(() => clock.monotonic());
    await clock.advance(10_000);
    expect(await failedAt).toBe(ms);
  },
);
