import { PlannedCluster } from '../testing/planned-cluster.ts';
import { createExplainer } from './explainer.ts';

test('a move to a machine whose musterd was stopped is refused with that reason', () => {
  const cluster = new PlannedCluster().machine('m1').unit('a.service');
  cluster.settle();
  cluster.machine('m2', {}, 1).machine('m3');
  expect(createExplainer().move(cluster.snapshot(), 'a.service', 'm2')).toMatch(
    /^machine m2 is away/,
  );
});

test('a move to a machine that is down is refused with that reason', () => {
  const cluster = new PlannedCluster().machine('m1').unit('a.service');
  cluster.settle();
  expect(createExplainer().move(cluster.snapshot(), 'a.service', 'm2')).toMatch(
    /^machine m2 is down/,
  );
});

test('a move of a unit that is just starting says to try again', () => {
  const cluster = new PlannedCluster().machine('m1').unit('a.service');
  cluster.applyPlan();
  cluster.machine('m2');
  expect(createExplainer().move(cluster.snapshot(), 'a.service', 'm2')).toBe(
    'a.service is being changed or moved; try again later',
  );
});
