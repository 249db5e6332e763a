import { sleeper } from '@muster/lab/cluster';
import { percentile, seconds } from '../../row.ts';
import type { Row } from '../../row.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';

/**
 * The time of one unit from PUT until the API reports `active`, and the part that its start took.
 */
export interface Latency {
  readonly tookMs: number;
  readonly startMs: number;
}

export async function launchOne(cluster: SimulatedCluster, name: string): Promise<Latency> {
  const began = performance.now();
  await cluster.launch([sleeper(name)]);
  const tookMs = performance.now() - began;
  const [startMs] = await cluster.starts([name]);
  if (startMs === undefined) throw new Error(`${name} is active, but nobody started it`);
  await cluster.destroy([name]);
  return { tookMs, startMs };
}

/** Launches and destroys one unit after the other. */
export async function latencies(cluster: SimulatedCluster, samples: number): Promise<Latency[]> {
  const found: Latency[] = [];
  for (let i = 0; i < samples; i += 1) {
    found.push(await launchOne(cluster, `one-${i}.service`));
  }
  return found;
}

export function latencyRow(samples: readonly Latency[], part: number, what: string): Row {
  const above = percentile(
    samples.map(({ tookMs, startMs }) => tookMs - startMs),
    part,
  );
  const start = percentile(
    samples.map(({ startMs }) => startMs),
    part,
  );
  return {
    what: `${what}, PUT to active, above its start, p${part * 100}`,
    measured: seconds(above),
    floor: `${seconds(start)} (start)`,
    ratio: null,
  };
}
