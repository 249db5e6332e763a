import { DuplicateMachineError, StoreUnavailableError } from '@muster/core/runtime/errors';
import { MemoryLeaseStore } from '../fake-registry.ts';
import type { Registry } from '../registry.ts';
import { facts, report, until } from '../testing/fixture.ts';
import type { StoreFixture } from '../testing/fixture.ts';

/**
 * Tests what happens if several machines have the same machine-id. Every implementation of the
 * store has to pass.
 */
export function describeIdentityContract(name: string, make: () => Promise<StoreFixture>): void {
  describe(`${name}: identity`, () => {
    let fixture: StoreFixture;
    let a: Registry;
    let watcher: Registry;

    beforeEach(async () => {
      fixture = await make();
      a = fixture.open('a');
      watcher = fixture.open('watcher');
    });

    afterEach(() => fixture.close());

    const options = (leaseStore = new MemoryLeaseStore()) => ({ ttlSeconds: 4, leaseStore });

    test('a second machine with the same id is refused while the first is alive', async () => {
      await a.presence.register(facts('a'), options());
      const session = a.agent.session();
      const clone = fixture.open('a');
      const registering = clone.presence.register(facts('a', { bootId: 'another' }), options());
      await expect(registering).rejects.toThrow(DuplicateMachineError);
      expect((await watcher.units.machine('a'))?.bootId).toBe(facts('a').bootId);
      expect(a.agent.session()).toBe(session);
    });

    test('a clone with copies of all tokens is refused', async () => {
      const leaseStore = new MemoryLeaseStore();
      await a.presence.register(facts('a'), options(leaseStore));
      const session = a.agent.session();
      const copy = new MemoryLeaseStore();
      copy.record = leaseStore.record;
      const clone = fixture.open('a');
      const registering = clone.presence.register(facts('a', { bootId: 'another' }), options(copy));
      await expect(registering).rejects.toThrow(DuplicateMachineError);
      expect(copy.record).toEqual(leaseStore.record);
      await a.agent.publishStates(new Map([['x.service', report('x.service')]]));
      expect(a.agent.session()).toBe(session);
    });

    test.each(['a new machine', 'a machine whose lease is expiring'])(
      'if two machines start as %s at the same time, one is registered and the other refused',
      async (what) => {
        if (what !== 'a new machine') {
          await a.presence.register(facts('a'), options());
          await a.close();
        }
        const boots = ['second', 'third'];
        const both = boots.map((bootId) => {
          const registry = fixture.open('a');
          return registry.presence.register(facts('a', { bootId }), options());
        });
        const outcomes = await Promise.allSettled(both);
        const winner = outcomes.findIndex(({ status }) => status === 'fulfilled');
        const loser = outcomes[1 - winner];
        expect(loser?.status === 'rejected' ? loser.reason : null).toBeInstanceOf(
          DuplicateMachineError,
        );
        expect((await watcher.units.machine('a'))?.bootId).toBe(boots[winner]);
      },
    );

    test('a machine whose record another one took over is refused and does not change the record', async () => {
      const refused: DuplicateMachineError[] = [];
      const onRefused = (error: DuplicateMachineError): void => void refused.push(error);
      await a.presence.register(facts('a'), { ...options(), onRefused });
      // The record disappears as if the machine had been stopped or cut off for longer than its
      // lease.
      await fixture.remove('machine/a');
      const other = fixture.open('a');
      await other.presence.register(facts('a', { bootId: 'another' }), options());
      const session = other.agent.session();
      a.presence.doubt();
      await until('the first to be refused', () => refused.length > 0);
      expect(a.agent.session()).toBeNull();
      await expect(a.agent.publishStates(new Map([['x', report('x')]]))).rejects.toThrow(
        StoreUnavailableError,
      );
      expect(other.agent.session()).toBe(session);
      expect((await watcher.units.machine('a'))?.bootId).toBe('another');
    });
  });
}
