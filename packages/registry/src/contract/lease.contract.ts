import { MemoryLeaseStore } from '../fake-registry.ts';
import { realClock } from '../store/real-clock.ts';
import type { Registry } from '../registry.ts';
import { facts, until } from '../testing/fixture.ts';
import type { StoreFixture } from '../testing/fixture.ts';

/**
 * Tests what the agent learns about the lease of its machine. Every implementation of the store has
 * to pass.
 */
export function describeLeaseContract(name: string, make: () => Promise<StoreFixture>): void {
  describe(`${name}: the lease`, () => {
    let fixture: StoreFixture;
    let a: Registry;
    let watcher: Registry;

    beforeEach(async () => {
      fixture = await make();
      a = fixture.open('a');
      watcher = fixture.open('watcher');
    });

    afterEach(() => fixture.close());

    const options = () => ({ ttlSeconds: 4, leaseStore: new MemoryLeaseStore() });

    test('the lease term begins when its renewal was sent, and each answered renewal is reported', async () => {
      const terms: { sentAt: number; ttlMs: number }[] = [];
      a.agent.onLease((term) => terms.push(term));
      expect(a.agent.lease()).toBeNull();
      const before = realClock().monotonic();
      await a.presence.register(facts('a'), options());
      const first = await until('a lease', () => a.agent.lease());
      expect(first.ttlMs).toBe(4_000);
      expect(first.sentAt).toBeGreaterThanOrEqual(before);
      expect(first.sentAt).toBeLessThanOrEqual(realClock().monotonic());
      const second = await until('a renewal', () => {
        const term = a.agent.lease();
        return term !== null && term.sentAt > first.sentAt && term;
      });
      expect(second.ttlMs).toBe(4_000);
      await a.presence.park(600);
      expect(a.agent.lease()).toBeNull();
      expect(terms.at(-1)?.ttlMs).toBe(600_000);
      expect(terms.map(({ sentAt }) => sentAt)).toEqual(
        terms.map(({ sentAt }) => sentAt).toSorted((x, y) => x - y),
      );
    });

    test('the presence moves to a shorter lease only after the listeners have accepted its term', async () => {
      await a.presence.register(facts('a'), options());
      await a.presence.park(600);
      const again = fixture.open('a');
      const announced: { ttlMs: number; wasAway: boolean }[] = [];
      again.agent.beforeLease(async ({ ttlMs }) => {
        const machine = await watcher.units.machine('a');
        announced.push({ ttlMs, wasAway: machine !== null && machine.awaySince !== null });
        if (announced.length === 1) throw new Error('the term cannot be saved now');
      });
      await again.presence.register(facts('a'), options());
      expect(announced).toEqual([
        { ttlMs: 4_000, wasAway: true },
        { ttlMs: 4_000, wasAway: true },
      ]);
      expect((await watcher.units.machine('a'))?.awaySince).toBeNull();
    });

    test('a machine that registers again reports no lease before it has its current assignments', async () => {
      await a.presence.register(facts('a'), options());
      await until('a lease', () => a.agent.lease());
      const session = a.agent.session();
      const shown: number[] = [];
      a.agent.onChange(() => {
        if (a.agent.session() === session || a.agent.lease() === null) return;
        shown.push(a.agent.snapshot().revision);
      });
      await fixture.expire('a');
      const written = await until('another registration', async () => {
        const machine = await watcher.units.machine('a');
        return a.agent.session() !== session && machine !== null && machine;
      });
      await until('a lease to be shown', () => shown.length > 0);
      expect(Math.min(...shown)).toBeGreaterThanOrEqual(written.modRevision);
    });
  });
}
