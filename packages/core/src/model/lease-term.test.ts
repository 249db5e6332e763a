import * as fc from 'fast-check';
import { hasLease, leaseDeadlines } from './lease-term.ts';

/** The time that the leader waits in addition to the ttl. See docs/internals/partition-proof.md. */
const marginMs = 2_000;

const renewal = fc.record({
  /** The time since the previous renewal was sent. */
  pauseMs: fc.integer({ min: 0, max: 10_000 }),
  toStoreMs: fc.integer({ min: 0, max: 20_000 }),
  fate: fc.constantFrom('answered' as const, 'answer lost' as const, 'lost' as const),
});

type Renewal = typeof renewal extends fc.Arbitrary<infer T> ? T : never;

interface Answered {
  readonly sentAt: number;
  /** When etcd received the renewal. */
  readonly takenAt: number;
}

/**
 * Simulates a lease that is granted at 0. Returns the answered renewals, and when the lease ends.
 */
function play(
  ttlMs: number,
  renewals: readonly Renewal[],
): { readonly answered: readonly Answered[]; readonly endsAt: number } {
  let now = 0;
  let endsAt = ttlMs;
  const answered: Answered[] = [{ sentAt: 0, takenAt: 0 }];
  for (const { pauseMs, toStoreMs, fate } of renewals) {
    now += pauseMs;
    const takenAt = now + toStoreMs;
    // A lease that has ended cannot be renewed.
    if (fate === 'lost' || takenAt >= endsAt) continue;
    endsAt = Math.max(endsAt, takenAt + ttlMs);
    if (fate === 'answered') answered.push({ sentAt: now, takenAt });
  }
  return { answered, endsAt };
}

/** Returns the latest time at which the old copy gets SIGKILL, whenever the answers arrived. */
function killAt(ttlMs: number, answered: readonly Answered[]): number {
  return Math.max(...answered.map(({ sentAt }) => leaseDeadlines({ sentAt, ttlMs }).killAt));
}

const ttl = fc.integer({ min: 4, max: 600 }).map((seconds) => seconds * 1000);
const history = fc.array(renewal, { maxLength: 30 });

test('the old copy is killed before the lease ends, whichever renewals were late or lost', async () => {
  await fc.assert(
    fc.property(ttl, history, (ttlMs, renewals) => {
      const { answered, endsAt } = play(ttlMs, renewals);
      expect(killAt(ttlMs, answered)).toBeLessThanOrEqual(endsAt - 0.2 * ttlMs);
    }),
  );
});

test('the old copy is killed before another may start, even if etcd loses the lease at any moment', async () => {
  await fc.assert(
    fc.property(ttl, history, fc.nat({ max: 600_000 }), (ttlMs, renewals, lostAt) => {
      const answered = play(ttlMs, renewals).answered.filter(({ takenAt }) => takenAt <= lostAt);
      expect(killAt(ttlMs, answered)).toBeLessThan(lostAt + ttlMs + marginMs);
    }),
  );
});

test('the old copy is killed in time even if the rates of the clocks differ by a tenth', async () => {
  const rate = fc.double({ min: 0.9, max: 1.1, noNaN: true });
  await fc.assert(
    fc.property(ttl, rate, rate, (ttlMs, machine, store) => {
      const { killAt: after } = leaseDeadlines({ sentAt: 0, ttlMs });
      expect(after / machine).toBeLessThan(ttlMs / store);
    }),
  );
});

test('the lease is held until the units have to stop', () => {
  const term = { sentAt: 1_000, ttlMs: 8_000 };
  expect(leaseDeadlines(term)).toEqual({ stopAt: 5_000, killAt: 7_400 });
  expect([hasLease(term, 4_999), hasLease(term, 5_000), hasLease(null, 0)]).toEqual([
    true,
    false,
    false,
  ]);
});
