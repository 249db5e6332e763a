import type { Random } from './random.ts';
import type { Scenario } from './specs.ts';

/** The machines of a run. */
export interface Shape {
  readonly ids: readonly string[];
  /** The machines with a member of etcd. Empty: etcd runs beside the machines. */
  readonly servers: readonly string[];
}

/** Half of the seeds of the scenarios `all` and `projects` have servers. */
export function drawShape(random: Random, scenario: Scenario): Shape {
  if (scenario === 'sticky' || scenario === 'once') return shapeOf(2 + random.below(2), 0);
  if (scenario === 'changes') return shapeOf(random.pick([3, 3, 3, 3, 4, 4, 5]), 0);
  if (scenario !== 'lost-server' && random.chance(0.5)) return shapeOf(2 + random.below(4), 0);
  return random.chance(0.7) ? shapeOf(3 + random.below(3), 3) : shapeOf(5 + random.below(2), 5);
}

function shapeOf(machines: number, servers: number): Shape {
  const ids = Array.from({ length: machines }, (_, i) => `m${i + 1}`);
  return { ids, servers: ids.slice(0, servers) };
}
