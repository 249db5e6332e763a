import { MemoryLeaseStore } from '../fake-registry.ts';
import { encodePresence } from '../records/codec.ts';
import type { Registry } from '../registry.ts';
import { facts, until } from '../testing/fixture.ts';
import type { StoreFixture } from '../testing/fixture.ts';

const [one, two] = ['1'.repeat(64), '2'.repeat(64)];
const bundle = JSON.stringify({ bytes: 5, files: 1, isSafe: true, downloads: [] });
const options = () => ({ ttlSeconds: 4, leaseStore: new MemoryLeaseStore() });

/** Tests a machine's records about bundles. Every implementation of the store has to pass. */
export function describeCopiesContract(name: string, make: () => Promise<StoreFixture>): void {
  describe(`${name}: the copies of trees`, () => {
    let fixture: StoreFixture;
    let a: Registry;
    let b: Registry;

    const copies = async (): Promise<string[]> =>
      (await fixture.contents()).match(/(?<=\/copy\/)\w+\/\w/g) ?? [];
    const keep = (...machines: string[]) => fixture.put('keepers', JSON.stringify({ machines }));

    beforeEach(async () => {
      fixture = await make();
      [a, b] = [fixture.open('a'), fixture.open('b')];
      await a.presence.register(facts('a', { apiUrl: 'http://a' }), options());
      await b.presence.register(facts('b', { apiUrl: 'http://b' }), options());
    });

    afterEach(() => fixture.close());

    test('replicas and bundles are watched, and a record that does not parse is reported', async () => {
      await keep('a');
      await fixture.put(`tree/${one}`, bundle);
      await until('the tree', () => b.copies.snapshot().bundles.has(one));
      await until('the keeper', () => b.copies.snapshot().bundleReplicas.includes('a'));
      expect(b.copies.snapshot().hasUnreadable).toBe(false);
      await fixture.put('keepers', '{');
      await until('the problem', () => b.copies.snapshot().hasUnreadable);
      await expect(b.copies.standing(one)).rejects.toMatchObject({ code: 'conflict' });
    });

    test('they end with the lease, and are written again on the next one', async () => {
      await a.copies.announce([one, two]);
      const before = await fixture.contents();
      await a.copies.announce([two, one]);
      expect(await fixture.contents()).toBe(before);
      expect(await copies()).toEqual(['a/1', 'a/2']);
      const lease = a.agent.session();
      await fixture.expire('a');
      expect(await copies()).toEqual([]);
      await until('a new lease', () => ![lease, null].includes(a.agent.session()));
      await a.copies.announce([one, two]);
      expect(await copies()).toEqual(['a/1', 'a/2']);
      await a.presence.handOver();
      expect(await copies()).toEqual([]);
    });

    test('they move to a parked lease, where no other machine may rely on them', async () => {
      await keep('a');
      await a.copies.announce([one]);
      await a.presence.park(60);
      expect((await b.copies.standing(one)).bundleReplicas).toMatchObject([{ isPresent: false }]);
      await fixture.expire('a');
      expect(await copies()).toEqual([]);
    });

    test('the next musterd takes them to its lease, and removes those that it does not have', async () => {
      await a.copies.announce([one, two]);
      await a.presence.park(60);
      const next = fixture.open('a');
      await next.presence.register(facts('a'), options());
      await next.copies.announce([two]);
      expect(await copies()).toEqual(['a/2']);
      await fixture.expire('a');
      expect(await copies()).toEqual([]);
    });

    test('a withdrawal fails if a record behind it has changed, or for a clone', async () => {
      await keep('a');
      await Promise.all([a.copies.announce([one]), b.copies.announce([one])]);
      for (const change of [
        () => fixture.put(`tree/${one}`, bundle),
        () => keep('a'),
        () => a.copies.announce([]),
      ]) {
        const standing = await b.copies.standing(one);
        await change();
        expect(await b.copies.withdraw(one, standing)).toBe(false);
      }
      const standing = await b.copies.standing(one);
      expect(await fixture.open('b').copies.withdraw(one, standing)).toBe(false);
      expect(await copies()).toEqual(['b/1']);
      expect(await b.copies.withdraw(one, standing)).toBe(true);
      expect(await copies()).toEqual([]);
    });

    test('holders are found in steps, once around all machines', async () => {
      await keep('a', 'b', 'absent');
      for (let n = 10; n < 50; n += 1) {
        const machine = { ...facts(`m${n}`, { apiUrl: 'http://m' }), awaySince: null };
        await fixture.put(`machine/m${n}`, encodePresence(machine, 'token'));
      }
      for (const id of ['m11', 'm12', 'm49', 'b', 'absent'])
        await fixture.put(`copy/${id}/${one}`, '');
      const steps: string[][] = [];
      for await (const step of b.copies.holders(one, 'm12')) steps.push(step.map((h) => h.machine));
      expect(steps).toEqual([['m12'], ['m49', 'm11']]);
      expect(await b.copies.bundleReplicas(one)).toEqual([
        { machine: 'a', apiUrl: 'http://a', hasCopy: false },
      ]);
    });

    test('a store that was emptied does not say that a record is gone', async () => {
      await fixture.put(`tree/${one}`, bundle);
      await fixture.remove('');
      await expect(b.copies.standing(one)).rejects.toMatchObject({ code: 'store-untrusted' });
    });
  });
}
