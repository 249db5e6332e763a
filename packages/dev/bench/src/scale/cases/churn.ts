import { setTimeout as pause } from 'node:timers/promises';
import { launchOne } from './latency.ts';
import type { Latency } from './latency.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';

/** Launches `perSecond` units a second, and destroys each one as soon as it is active. */
export async function churn(
  cluster: SimulatedCluster,
  { perSecond, forMs }: { readonly perSecond: number; readonly forMs: number },
): Promise<readonly Latency[]> {
  const everyMs = 1000 / perSecond;
  const began = performance.now();
  const launches: Promise<Latency>[] = [];
  for (let i = 0; i * everyMs < forMs; i += 1) {
    await pause(Math.max(0, began + i * everyMs - performance.now()));
    const launch = launchOne(cluster, `churn-${i}.service`);
    // Promise.all() reports a failure at the end. Until then it must not count as unhandled.
    launch.catch(() => undefined);
    launches.push(launch);
  }
  return Promise.all(launches);
}
