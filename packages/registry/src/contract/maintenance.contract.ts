import { MemoryLeaseStore } from '../fake-registry.ts';
import type { Registry } from '../registry.ts';
import { facts, placing, until } from '../testing/fixture.ts';
import type { StoreFixture } from '../testing/fixture.ts';

/** Tests the cordon of machines. Every implementation of the store has to pass. */
export function describeMaintenanceContract(name: string, make: () => Promise<StoreFixture>): void {
  describe(`${name}: a cordoned machine`, () => {
    let fixture: StoreFixture;
    let a: Registry;
    let b: Registry;

    beforeEach(async () => {
      fixture = await make();
      a = fixture.open('a');
      b = fixture.open('b');
      const options = { ttlSeconds: 4, leaseStore: new MemoryLeaseStore() };
      await a.presence.register(facts('a'), options);
    });

    afterEach(() => fixture.close());

    const cordon = { origin: { by: 'kim@box', at: 7 }, reason: 'new disk' };

    test('the cordon is written and removed only at the expected revision', async () => {
      const view = await b.units.cluster();
      expect(await b.units.writeMaintenance('a', { cordon }, 0)).toMatchObject({ type: 'written' });
      expect(await b.units.writeMaintenance('a', { cordon }, 0)).toEqual({ type: 'conflict' });
      const seen = await until('the cordon', () => view.snapshot().maintenance.get('a') ?? null);
      expect(seen).toEqual({ machine: 'a', cordon, modRevision: seen.modRevision });
      expect(view.snapshot().lastCordon).toBe(seen.modRevision);
      expect(await b.units.writeMaintenance('a', null, 1)).toEqual({ type: 'conflict' });
      expect(await b.units.writeMaintenance('a', null, seen.modRevision)).toMatchObject({
        type: 'written',
      });
      await until('the end of the cordon', () => view.snapshot().maintenance.size === 0);
      expect(view.snapshot().lastCordon).toBe(seen.modRevision);
    });

    test('an assignment that was decided before the cordon is refused', async () => {
      const leadership = await a
        .campaign({ machine: 'a', apiUrl: null })
        .lead(new AbortController().signal);
      const at = { unitRevision: 0, placementRevision: 0 };
      const change = { ...placing('x.service', 'a', at), lastCordon: 0 };
      expect(await leadership?.commit([change])).toEqual(['committed']);
      await b.units.writeMaintenance('a', { cordon }, 0);
      const late = { ...placing('y.service', 'a', at), lastCordon: 0 };
      const other = placing('z.service', 'a', at);
      expect(await leadership?.commit([late, other])).toEqual(['conflict', 'committed']);
    });

    test('an assignment that was decided before the record of its change is refused', async () => {
      const leadership = await a
        .campaign({ machine: 'a', apiUrl: null })
        .lead(new AbortController().signal);
      const view = await b.units.cluster();
      const name = 'x.service';
      const good = new Map([[name, 'a'.repeat(40)]]);
      const record = {
        lastHealthy: good,
        requests: [{ id: '1' }],
        failures: [],
        trials: ['a'],
        forgiven: [],
      };
      expect(await leadership?.writeChanges([{ name, record, expect: 0 }])).toBe('committed');
      const seen = await until('the record', () => view.snapshot().changes.get(name) ?? null);
      expect(seen).toMatchObject(record);
      const change = placing(name, 'a', { unitRevision: 0, placementRevision: 0 });
      const late = { ...change, whileChange: { name, modRevision: seen.modRevision - 1 } };
      expect(await leadership?.commit([late])).toEqual(['conflict']);
      expect(await leadership?.commit([{ ...change, whileChange: seen }])).toEqual(['committed']);
    });
  });
}
