import type { PlanOptions } from '../placement/plan.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';
import { buildModel } from './incremental-model.ts';
import { planPlacements } from './plan-placements.ts';

function changedUnits(cluster: PlannedCluster, options: Partial<PlanOptions>): string[] {
  const usual = { now: 0, absentSince: new Map(), certainAfterMs: 0 };
  const model = buildModel(cluster.snapshot(), new Map());
  return planPlacements(model, { ...usual, ...options }).changes.map(({ unit }) => unit);
}

test('a full plan leaves out new units, but not groups, global units, stops or one that is asked for', () => {
  const cluster = new PlannedCluster().machine('m1').unit('stopped.service');
  cluster.applyPlan();
  cluster.unit('stopped.service', '', 'inactive').unit('x.service', 'Global=true');
  cluster.unit('y.service').unit('z.service', 'MachineOf=y.service');
  for (const name of 'abcd') cluster.unit(`${name}.service`);
  const changed = changedUnits(cluster, { maxChanges: 2, checkAllFor: new Set(['d.service']) });
  expect(changed.join(' ').replaceAll('.service', '')).toBe('a b d stopped x y z');
});

test('a unit of a lost machine gets the last room before a new unit', () => {
  const cluster = new PlannedCluster().machine('m1').unit('z.service', 'Ports=80');
  cluster.settle();
  cluster.machine('m2').unit('a.service', 'Ports=80').lose('m1');
  expect(changedUnits(cluster, { absentSince: new Map([['m1', 0]]) })).toEqual(['z.service']);
});
