import { injectFault } from '../faults/faults.ts';
import type { FaultKind } from '../plan.ts';
import type { Random } from '../random.ts';
import type { Scene } from '../scene.ts';
import type { Shop } from './shop.ts';

const requests = {
  retry: 4,
  scale: 3,
  restart: 2,
  stop: 1,
  start: 1,
  move: 2,
  drain: 2,
  reboot: 1,
};
const faults = { 'power-cut': 3, 'crash-leader': 1 };

interface FollowUpOptions {
  readonly shop: Shop;
  readonly random: Random;
  readonly without: ReadonlySet<FaultKind>;
}

/**
 * Makes the requests and faults that put a stored failure to the test. By chance alone, few of them
 * would come before the next change lifts it.
 */
export function followFailure(scene: Scene, failed: string, options: FollowUpOptions): void {
  const { clock, machines, programs } = scene;
  const { shop, random, without } = options;
  const family = shop.families.find(({ stems }) => stems.some((stem) => failed.startsWith(stem)));
  if (family === undefined) return;
  const [machine, via] = [random.below(machines.length), random.below(machines.length)];
  const [type, kind] = [random.weighted(requests), random.weighted(faults)];
  const unit = (type === 'scale' ? family.units.at(-1) : random.pick(family.units)) ?? failed;
  const fault = {
    kind,
    at: 0,
    ms: random.between(9_000, 14_000),
    machine,
    seed: random.below(1e9),
  };
  const isFault = random.chance(0.25);
  clock.after(random.spread(1, 4_000), () => {
    if (programs.areCalm) return;
    const about = { unit, desiredState: 'launched', version: via, machine, via } as const;
    if (!isFault) scene.request({ type, at: clock.monotonic(), ...about });
    else if (!without.has(kind)) clock.after(fault.ms, injectFault(fault, scene));
  });
}
