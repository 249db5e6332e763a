import * as fc from 'fast-check';
import { addUnit, removeUnit } from '../hosts/host.ts';
import { buildModel } from '../planner/incremental-model.ts';
import { UnitsPerHostByGroup } from './group-counts.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';

const units = ['web@1', 'web@2', 'api@1', 'api-1', 'web-1'].map((name) => `${name}.service`);
const machines = ['m1', 'm2', 'm3'];

const model = (): ReturnType<typeof buildModel> => {
  const cluster = new PlannedCluster()
    .machine('m1', { az: 'a' })
    .machine('m2', { az: 'b' })
    .machine('m3');
  for (const name of units) cluster.unit(name);
  return buildModel(cluster.snapshot(), new Map());
};

/** The results of all methods for several groups. */
function resultsOf(
  groupCounts: UnitsPerHostByGroup,
  { hosts }: ReturnType<typeof buildModel>,
): unknown {
  const groups = [
    groupCounts.ofTemplate('web@.service'),
    groupCounts.ofTemplate('api@.service'),
    groupCounts.ofPatterns(['web@1.service', 'api-*.service']),
    groupCounts.ofPatterns(['w*', '*1.service']),
  ];
  return groups.map((group) => ({
    on: [...hosts.values()].map((host) => group.on(host)),
    minimum: group.minimum(hosts.size),
    by: Object.fromEntries(group.by('az')),
  }));
}

test('updated counts equal counts from scratch', async () => {
  const step = fc.record({
    unit: fc.constantFrom(...units),
    machine: fc.constantFrom(...machines),
    isAdded: fc.boolean(),
    isChecked: fc.boolean(),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const { hosts, specs, index, ...rest } = model();
      const { groupCounts } = index;
      for (const { unit, machine, isAdded, isChecked } of steps) {
        const host = hosts.get(machine);
        const spec = specs.get(unit);
        if (host === undefined || spec === undefined) throw new Error('it is not there');
        if (isAdded) addUnit(host, spec);
        else removeUnit(host, unit);
        const all = { hosts, specs, index, ...rest };
        if (!isChecked) continue;
        expect(resultsOf(groupCounts, all)).toEqual(
          resultsOf(new UnitsPerHostByGroup(hosts, index), all),
        );
        const counts = [...hosts.values()].map((h) => groupCounts.ofTemplate('web@.service').on(h));
        expect(groupCounts.ofTemplate('web@.service').minimum(3)).toBe(Math.min(...counts));
      }
    }),
  );
});

test('counts are correct for more patterns than the cache holds', () => {
  const { hosts, specs, index } = model();
  const { groupCounts } = index;
  const [host] = hosts.values();
  const spec = specs.get('web@1.service');
  if (host === undefined || spec === undefined) throw new Error('it is not there');
  const first = groupCounts.ofPatterns(['web@*']);
  for (let i = 0; i < 5000; i += 1) groupCounts.ofPatterns([`other${i}*`]);
  addUnit(host, spec);
  expect(groupCounts.ofPatterns(['web@*']).on(host)).toBe(1);
  // The cache has dropped the group, so that its old object is not updated any more.
  expect(first.on(host)).toBe(0);
});
