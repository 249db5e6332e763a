import { firstOperations } from './plan.ts';
import type { Fault, Operation, PlanOptions, Round } from './plan.ts';
import type { Random } from './random.ts';

const losses = { 'power-cut': 4, cut: 4, pause: 4, shutdown: 1, reboot: 1 } as const;
/** Units are submitted and start in this time. */
const firstLossMs = 36_000;
/** After a machine is back: it registers, and then a rebalance gives it units again. */
const rebalanceAfterMs = 8_000;
/** After that request: long enough for the next loss to count as undisturbed. */
const restMs = [21_000, 26_000] as const;

/**
 * Draws the only round of the scenario `lost-server`: one machine after the other is lost and comes back,
 * with calm in between. Sometimes a second machine is lost as well.
 */
export function drawLosses(random: Random, options: PlanOptions): Round[] {
  const { minutes, machines, repertoire, without } = options;
  const ms = minutes * 60_000;
  const faults: Fault[] = [];
  const operations: Operation[] = firstOperations(random, repertoire, machines);
  const draw = (at: number): Fault => ({
    kind: random.weighted<keyof typeof losses>(losses),
    at,
    ms: random.chance(0.8) ? random.between(26_000, 32_000) : random.spread(100, 20_000),
    machine: random.below(machines),
    aim: random.weighted({ 'etcd-leader': 4, leader: 2, drawn: 4 }),
    seed: random.below(0x1_0000_0000),
  });
  for (let at = firstLossMs + random.between(0, 2_000); at < ms;) {
    const drawn = [draw(at)];
    if (random.chance(0.15)) drawn.push(draw(at + random.spread(10, 12_000)));
    faults.push(...drawn.filter((fault) => fault.at < ms));
    at = Math.max(...drawn.map((fault) => fault.at + fault.ms)) + rebalanceAfterMs;
    const about = { unit: '', desiredState: 'inactive', version: 0, machine: 0 } as const;
    if (at < ms) operations.push({ type: 'rebalance', at, via: random.below(machines), ...about });
    at += random.between(...restMs);
  }
  return [{ ms, faults: faults.filter(({ kind }) => !without.has(kind)), operations }];
}
