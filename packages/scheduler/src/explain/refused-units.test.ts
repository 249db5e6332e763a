import { maxPlanChanges } from '../placement/plan.ts';
import { ChangeFinder } from '../testing/change-finder.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';
import { createExplainer } from './explainer.ts';

/** Two new units want ports that are taken. The unit that has the first port is destroyed. */
function scene() {
  const cluster = new PlannedCluster().machine('m1').unit('bystander.service');
  cluster.unit('old.service', 'Ports=80').unit('other.service', 'Ports=81').settle();
  cluster.units.delete('old.service');
  cluster.unit('a.service', 'Ports=80').unit('b.service', 'Ports=81');
  const finder = new ChangeFinder(() => cluster.snapshot());
  const explainer = createExplainer(() => finder.changed());
  const units = ['a.service', 'b.service'].flatMap((name) => cluster.units.get(name) ?? []);
  const refused = (): string[] =>
    explainer.refused(cluster.snapshot(), units).map(({ unit }) => unit);
  return { cluster, refused };
}

test('while a unit stops, finding the refused units does not look at settled ones', () => {
  const { cluster, refused } = scene();
  expect(refused()).toEqual(['b.service']);
  const bystander = cluster.units.get('bystander.service');
  const hash = bystander?.hash;
  const readHash = jest.fn(() => hash);
  Object.defineProperty(bystander, 'hash', { get: readHash });
  expect(refused()).toEqual(['b.service']);
  expect(readHash).not.toHaveBeenCalled();
});

test('a launch that takes several plans is not simulated to its end', () => {
  const { cluster, refused } = scene();
  for (let i = 0; i <= maxPlanChanges; i += 1) cluster.unit(`w@${i}.service`);
  expect(refused()).toEqual([]);
});
