import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { MemoryLeaseStore } from '../fake-registry.ts';
import type { Registry } from '../registry.ts';
import { facts, until } from '../testing/fixture.ts';
import type { StoreFixture } from '../testing/fixture.ts';

const report = { hash: 'h', revision: 1, refused: [] };
const use = ({ proxy }: Registry, ports: Record<string, number[]>): Promise<void> =>
  proxy.publish(report, new Map(Object.entries(ports)));
const used = async ({ proxy }: Registry): Promise<number[]> => [...(await proxy.portsInUse())];

/** Tests a machine's records about routes. Every implementation of the store has to pass. */
export function describeProxyContract(name: string, make: () => Promise<StoreFixture>): void {
  describe(`${name}: the records of proxies`, () => {
    let fixture: StoreFixture;
    let a: Registry;
    let b: Registry;

    async function start(id: string): Promise<Registry> {
      const registry = fixture.open(id);
      const leaseStore = new MemoryLeaseStore();
      await registry.presence.register(facts(id), { ttlSeconds: 4, leaseStore });
      return registry;
    }

    beforeEach(async () => {
      fixture = await make();
      [a, b] = [await start('a'), await start('b')];
    });

    afterEach(() => fixture.close());

    test('hosts and the account are watched', async () => {
      await fixture.put('route/a.test', JSON.stringify({ project: null, paths: [] }));
      await until('the host', () => a.proxy.routes.snapshot().records.has('a.test'));
      await fixture.put('acme', JSON.stringify({ directory: 'd', thumbprint: 'x'.repeat(43) }));
      await until('the account', () => a.proxy.acme.snapshot().records.size === 1);
    });

    test('a machine reads its own ports from all proxies, and no record that does not parse', async () => {
      await use(a, { a: [1], b: [3, 2] });
      await use(b, { b: [4] });
      const before = await fixture.contents();
      await use(a, { b: [2, 3], a: [1] });
      expect(await fixture.contents()).toBe(before);
      expect(await used(b)).toEqual([2, 3, 4]);
      await a.proxy.publish(null, new Map());
      expect(await fixture.contents()).not.toMatch(/prox(?:y|ied)\/a/);
      await fixture.put('proxied/b/b', '{');
      await expect(used(b)).rejects.toThrow(StoreUnavailableError);
    });

    test('a new lease gets them unasked, and its machine waits for those of others', async () => {
      await use(a, { b: [1] });
      await fixture.expire('a');
      await until('the records', async () => (await used(b)).length === 1);
      await expect(used(a)).rejects.toThrow(StoreUnavailableError);
    });

    test('they stay while musterd is stopped, and the next one takes them over', async () => {
      await use(a, { a: [1], b: [2] });
      await a.presence.park(60);
      const next = await start('a');
      expect(await used(b)).toEqual([2]);
      await use(next, { b: [2] });
      expect([await used(next), await used(b)]).toEqual([[], [2]]);
      await next.presence.park(60);
      await fixture.expire('a');
      expect(await fixture.contents()).not.toMatch(/prox(?:y|ied)\/a/);
    });
  });
}
