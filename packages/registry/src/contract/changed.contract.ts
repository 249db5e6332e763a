import type { ChangedRecords } from '@muster/core/interfaces/cluster-view';
import { MemoryLeaseStore } from '../fake-registry.ts';
import type { Registry } from '../registry.ts';
import { facts, placing, report, unitWrite, until } from '../testing/fixture.ts';
import type { StoreFixture } from '../testing/fixture.ts';

const nothingChanged: ChangedRecords = {
  isAll: false,
  addresses: new Set<string>(),
  credentials: new Set<string>(),
  changes: new Set<string>(),
  units: new Set(),
  machines: new Set(),
  files: new Set(),
  assignments: new Map(),
  states: new Map(),
};

/**
 * Tests `ClusterView.changed`, which lists the changed records. Every implementation of the store
 * has to pass.
 */
export function describeChangedContract(name: string, make: () => Promise<StoreFixture>): void {
  describe(`${name}: what has changed`, () => {
    let fixture: StoreFixture;
    let a: Registry;
    let b: Registry;

    beforeEach(async () => {
      fixture = await make();
      a = fixture.open('a');
      b = fixture.open('b');
    });

    afterEach(() => fixture.close());

    const created = async (unit: string): Promise<number> => {
      const [result] = await a.units.write([unitWrite(unit)]);
      if (result?.type !== 'written') throw new Error(`not created: ${JSON.stringify(result)}`);
      return result.revision;
    };

    test('each view returns the records that have changed since its last call', async () => {
      const unitRevision = await created('one.service');
      const [view, other] = [await b.units.cluster(), await b.units.cluster()];
      expect(view.changed()).toMatchObject({ isAll: true });
      expect(view.changed()).toEqual(nothingChanged);
      await b.presence.register(facts('b'), { ttlSeconds: 5, leaseStore: new MemoryLeaseStore() });
      await b.agent.publishStates(new Map([['one.service', report('one.service')]]));
      const campaign = a.campaign({ machine: 'a', apiUrl: null });
      const leadership = await campaign.lead(new AbortController().signal);
      await leadership?.commit([
        placing('one.service', 'b', { unitRevision, placementRevision: 0 }),
      ]);
      await a.units.writeSettings({ machine: 'c', metadata: { zone: 'x' } }, 0);
      await until('everything in the view', () => view.snapshot().settings.has('c'));
      expect(['a', 'b'].map((id) => view.hasMachineChanged(id))).toEqual([false, true]);
      const there = new Map([['one.service', new Set(['b'])]]);
      expect(view.changed()).toEqual({
        ...nothingChanged,
        units: new Set(['one.service']),
        machines: new Set(['b', 'c']),
        assignments: there,
        states: there,
      });
      expect(view.changed()).toEqual(nothingChanged);
      const second = await created('two.service');
      await view.atLeast(second, 5000);
      const made = view.changed();
      expect(made.units).toEqual(new Set(['two.service']));
      await fixture.remove('state/b/one.service');
      await until('the state to be gone', () => view.snapshot().states.size === 0);
      expect(view.changed()).toEqual({ ...nothingChanged, states: there });
      expect(other.changed()).toMatchObject({ isAll: true });
    });
  });
}
