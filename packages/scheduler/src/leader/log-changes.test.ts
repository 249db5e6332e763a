import { PlannedCluster } from '../testing/planned-cluster.ts';
import { logPlacementChanges } from './log-changes.ts';

function logNextPlan(cluster: PlannedCluster): object[] {
  const lines: object[] = [];
  logPlacementChanges({ info: (fields) => void lines.push(fields) }, cluster.applyPlan().changes);
  return lines;
}

test('a large launch names all its units in a few lines, and a failover gives each reason', () => {
  const cluster = new PlannedCluster().machine('m1');
  const names = Array.from({ length: 150 }, (_, i) => `u${100 + i}.service`);
  for (const name of names) cluster.unit(name);
  expect(logNextPlan(cluster)).toEqual([
    { machine: 'm1', units: names.slice(0, 100) },
    { machine: 'm1', units: names.slice(100) },
  ]);
  const lines = logNextPlan(cluster.machine('m2').lose('m1'));
  expect(lines.filter((line) => 'reason' in line)).toHaveLength(300);
});
