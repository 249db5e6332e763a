import { setTimeout as pause } from 'node:timers/promises';
import { seconds } from '../../row.ts';
import type { Row } from '../../row.ts';
import { committed, costOf, describeCost } from '../cost.ts';
import type { Cost } from '../cost.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';
import type { Spec } from '../specs.ts';

export interface Launched {
  readonly cost: Cost;
  /** From the first PUT until the API reports all units as active. */
  readonly activeMs: number;
  /**
   * Assignments that were written to etcd per second, from the first PUT to the last assignment.
   */
  readonly decisionsPerSecond: number;
}

/** The leader reads all units for each query, which must stay a small part of its measured cost. */
const pauseAfter = (queryMs: number): number => Math.min(5000, Math.max(250, 30 * queryMs));

/** Launches all units and waits until they are active. @param until - replaces the wait of the API */
export async function launchAll(
  cluster: SimulatedCluster,
  { units, copies }: Pick<Spec, 'units' | 'copies'>,
  until?: () => Promise<void>,
): Promise<Launched> {
  let activeMs = 0;
  const began = performance.now();
  const decisions = new DecisionCounter(cluster);
  const cost = await costOf(cluster, async () => {
    const counting = decisions.run();
    try {
      await (until === undefined ? cluster.launch(units) : cluster.put(units).then(until));
      activeMs = performance.now() - began;
    } finally {
      decisions.end();
      await counting;
    }
  });
  return { cost, activeMs, decisionsPerSecond: decisions.perSecond() * copies };
}

/** Measures the rate of placements by polling a metric of the leader. */
class DecisionCounter {
  readonly #cluster: SimulatedCluster;
  readonly #over = new AbortController();
  #first: { readonly at: number; readonly count: number } | null = null;
  #last = { at: 0, count: 0 };

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  async run(): Promise<void> {
    const { signal } = this.#over;
    while (!signal.aborted) {
      const began = performance.now();
      await this.#poll();
      const pauseMs = pauseAfter(performance.now() - began);
      await pause(pauseMs, undefined, { signal }).catch(() => undefined);
    }
    await this.#poll();
  }

  end(): void {
    this.#over.abort();
  }

  perSecond(): number {
    if (this.#first === null) return Number.NaN;
    const { at, count } = this.#last;
    return ((count - this.#first.count) * 1000) / (at - this.#first.at);
  }

  async #poll(): Promise<void> {
    const count = committed(await this.#cluster.leader.metrics());
    const at = performance.now();
    this.#first ??= { at, count };
    if (count !== this.#last.count) this.#last = { at, count };
  }
}

/** @param label - name of the case */
export function launchRows(
  { cost, activeMs, decisionsPerSecond }: Launched,
  label: string,
  size: string,
): Row[] {
  const plain = { floor: null, ratio: null };
  return [
    {
      ...plain,
      what: `${label}: ${size}, all active`,
      measured: seconds(activeMs),
      hasFailed: cost.etcd.lostLeases + cost.elections !== 0,
    },
    {
      ...plain,
      what: `${label}: placed and written, from the first PUT`,
      measured: `at least ${decisionsPerSecond.toFixed(0)}/s`,
    },
    { ...plain, what: `${label}: cost`, measured: describeCost(cost) },
  ];
}
