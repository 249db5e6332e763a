import { total } from '@muster/lab/prometheus';
import { listRow } from '../list.ts';
import { bundledMusterctl } from '../musterctl.ts';
import { percentile, renderMeasured, seconds } from '../row.ts';
import type { Row } from '../row.ts';
import type { Arguments } from './arguments.ts';
import { churn } from './cases/churn.ts';
import { credentialRows } from './cases/credential.ts';
import { servicesRows } from './cases/services.ts';
import { failoverRow } from './cases/failover.ts';
import type { GrowthPoint } from './growth.ts';
import { latencies, latencyRow } from './cases/latency.ts';
import { launchAll, launchRows } from './cases/launch.ts';
import type { Launched } from './cases/launch.ts';
import { busyRows, pausedRows } from './cases/overload.ts';
import { atRest, restRows } from './cases/rest.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { affinity, basic, conflicts, everywhere, failing, unschedulable } from './specs.ts';
import type { Spec } from './specs.ts';
import { namesRows } from './cases/names.ts';

export interface Size {
  readonly machines: number;
  readonly units: number;
  /** Some cases run only at the largest size. */
  readonly isLargest: boolean;
}

export interface Measured {
  readonly rows: readonly Row[];
  /** null: some of its values were not measured. */
  readonly growth: GrowthPoint | null;
}

/** `services` and `credential` have no more machines, because one computer does the work of all. */
const mostMembers = 100;
const globalUnits = 5;
const churnPerSecond = 20;
const failingPart = 0.2;
const etcdPauseMs = 30_000;

/** Measures a new cluster of one size. */
export async function measureSize(
  size: Size,
  options: Arguments,
  say: (text: string) => void,
): Promise<Measured> {
  const { startMs, ttlSeconds, profileIn, only } = options;
  const label = `${size.units} units, ${size.machines} machines`;
  const rows: Row[] = [];
  const measure = async <T>(
    what: (run: Run) => Promise<T>,
    { machines = size.machines, shape = options.shape } = {},
  ): Promise<T> => {
    const processes = Math.min(options.processes, machines);
    say(`${machines} machines in ${processes} processes`);
    const behaviour = { startMs, failing: 0 };
    const up = { shape, machines, processes, ttlSeconds, behaviour, profileIn, say };
    const cluster = await SimulatedCluster.up(up);
    try {
      return await what(new Run(cluster, { size, label, options, say, rows }));
    } finally {
      await cluster.down();
    }
  };
  // These cases need their own cluster. The leader removes the files of their units ten minutes
  // later, which would disturb the measurement of a cluster at rest.
  const isAnySelected = constrainedCases.some((name) => only.has(name));
  if (size.isLargest && isAnySelected) await measure((run) => run.constrained());
  // Workers watch all addresses from their start. Those of this case are too many for one computer.
  if (size.isLargest && only.has('names'))
    await measure((run) => run.names(), { shape: 'own-etcd' });
  const machines = Math.min(size.machines, mostMembers);
  const units = Math.ceil((size.units * machines) / size.machines);
  if (size.isLargest && only.has('services'))
    await measure((run) => run.rowsOf(servicesRows, units), { machines });
  if (size.isLargest && only.has('credential'))
    await measure((run) => run.rowsOf(credentialRows, units), { machines });
  if (size.isLargest && only.has('busy')) await measure((run) => run.rowsOf(busyRows, size.units));
  if (size.isLargest && only.has('paused'))
    await measure((run) => run.rowsOf((...args) => pausedRows(...args, etcdPauseMs), size.units));
  const isPopulated = populatedCases.some((name) => only.has(name));
  const growth = isPopulated ? await measure((run) => run.populated()) : null;
  return { rows, growth };
}

const constrainedCases = ['conflicts', 'affinity', 'global', 'failing'] as const;

const populatedCases = [
  'basic',
  'latency',
  'list',
  'rest',
  'churn',
  'unschedulable',
  'failover',
] as const;

interface RunOptions {
  readonly size: Size;
  /** The size in words, for the names of rows. */
  readonly label: string;
  readonly options: Arguments;
  readonly say: (text: string) => void;
  /** The results are added here. */
  readonly rows: Row[];
}

class Run {
  readonly #cluster: SimulatedCluster;
  readonly #options: RunOptions;

  constructor(cluster: SimulatedCluster, options: RunOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  #has(name: Parameters<Arguments['only']['has']>[0]): boolean {
    return this.#options.options.only.has(name);
  }

  #add(...rows: readonly Row[]): void {
    for (const row of rows) {
      this.#options.say(`${row.what}: ${renderMeasured(row)}`);
    }
    this.#options.rows.push(...rows);
  }

  /** Measures units with placement constraints, a tenth as many as in the other cases. */
  async constrained(): Promise<void> {
    const { size, options } = this.#options;
    const count = Math.max(10, Math.floor(size.units / 10));
    if (this.#has('conflicts')) await this.#launchSpec(conflicts(count, size.machines));
    if (this.#has('affinity')) await this.#launchSpec(affinity(count));
    if (this.#has('global')) await this.#launchSpec(everywhere(globalUnits, size.machines));
    if (this.#has('failing')) {
      await this.#cluster.behave({ startMs: options.startMs, failing: failingPart });
      await this.#launchSpec(failing(count));
      await this.#cluster.behave({ startMs: options.startMs, failing: 0 });
    }
  }

  /** Measures units with names, a quarter as many as in the other cases. */
  async names(): Promise<void> {
    const { size, options } = this.#options;
    this.#add(
      ...(await namesRows(this.#cluster, Math.max(2, Math.floor(size.units / 4)), options.isQuick)),
    );
  }

  async rowsOf(
    measure: (cluster: SimulatedCluster, units: number) => Promise<Row[]>,
    units: number,
  ): Promise<void> {
    this.#add(...(await measure(this.#cluster, units)));
  }

  /** @throws if a unit is on a wrong machine */
  async #launchSpec(spec: Spec): Promise<void> {
    const { label, units, checkPlaces } = spec;
    const launched = await launchAll(this.#cluster, spec);
    const problem = checkPlaces(await this.#places());
    if (problem !== null) throw new Error(`${label}: ${problem}`);
    const { machines } = this.#cluster;
    this.#add(...launchRows(launched, label, `${units.length} units, ${machines} machines`));
    await this.#cluster.destroy(units.map(({ name }) => name));
  }

  async #places(): Promise<ReadonlyMap<string, readonly string[]>> {
    const places = new Map<string, string[]>();
    for (const { unit, machine, activeState } of await this.#cluster.leader.api.states()) {
      if (activeState !== 'active') continue;
      const machines = places.get(unit) ?? [];
      machines.push(machine);
      places.set(unit, machines);
    }
    return places;
  }

  /**
   * Measures a cluster with all its units. @returns null if some of the values were not measured
   */
  async populated(): Promise<GrowthPoint | null> {
    const growth = await this.#grown();
    if (this.#options.size.isLargest) await this.#disturbed();
    return growth;
  }

  async #grown(): Promise<GrowthPoint | null> {
    const { size, label, say } = this.#options;
    say(`launching ${size.units} units`);
    const launched = await this.#populate();
    const latency = this.#has('latency') ? await this.#latency(label) : null;
    const listMs = this.#has('list') ? this.#list() : null;
    const rest = this.#has('rest') ? await this.#rest() : null;
    if (latency === null || listMs === null || rest === null) return null;
    return {
      machines: size.machines,
      units: size.units,
      activeMs: launched.activeMs,
      decisionsPerSecond: launched.decisionsPerSecond,
      ...latency,
      listMs,
      restCpuPercent: (rest.leaderCpuMs / rest.ms) * 100,
      leaderRssMb: rest.leaderRssMb,
      etcdRssMb: rest.etcd.rssMb,
    };
  }

  /** Launches all units. */
  async #populate(): Promise<Launched> {
    const { size, label } = this.#options;
    const launched = await launchAll(this.#cluster, basic(size.units));
    if (this.#has('basic')) this.#add(...launchRows(launched, 'basic', label));
    return launched;
  }

  async #latency(label: string): Promise<{ latencyP50Ms: number; latencyP99Ms: number }> {
    const { options } = this.#options;
    const samples = await latencies(this.#cluster, options.isQuick ? 10 : 100);
    const what = `one more unit, ${label}`;
    this.#add(latencyRow(samples, 0.5, what), latencyRow(samples, 0.99, what));
    const above = samples.map(({ tookMs, startMs }) => tookMs - startMs);
    return { latencyP50Ms: percentile(above, 0.5), latencyP99Ms: percentile(above, 0.99) };
  }

  #list(): number {
    const musterctl = bundledMusterctl(`unix:${this.#cluster.leader.socket}`);
    const row = listRow(musterctl, this.#options.size.units);
    this.#add(row);
    return row.ms;
  }

  async #rest() {
    const { options, size, label } = this.#options;
    // The largest size includes a plan from scratch, which the scheduler makes every 300 to 330 s.
    const forMs = options.isQuick ? 10_000 : size.isLargest ? 330_000 : 60_000;
    const cost = await atRest(this.#cluster, forMs);
    this.#add(...restRows(cost, label));
    return cost;
  }

  /** Measures changes in a cluster that has all its units. */
  async #disturbed(): Promise<void> {
    if (this.#has('churn')) await this.#churn();
    if (this.#has('unschedulable')) await this.#unschedulable();
    if (this.#has('failover'))
      this.#add(await failoverRow(this.#cluster, this.#options.options.ttlSeconds));
  }

  async #churn(): Promise<void> {
    const { label, options } = this.#options;
    const forMs = options.isQuick ? 3000 : 30_000;
    const samples = await churn(this.#cluster, { perSecond: churnPerSecond, forMs });
    const what = `churn: ${churnPerSecond} units a second launched and destroyed, ${label}`;
    this.#add(latencyRow(samples, 0.5, what), latencyRow(samples, 0.99, what));
  }

  async #unschedulable(): Promise<void> {
    const { size, options } = this.#options;
    const units = unschedulable(Math.max(10, Math.floor(size.units / 20)));
    await this.#cluster.put(units);
    const samples = await latencies(this.#cluster, options.isQuick ? 5 : 50);
    if (total(await this.#cluster.leader.metrics(), 'muster_causes', 'unit-pending') === 0)
      throw new Error('the leader does not report the units that no machine can take');
    const what = `unschedulable: one more unit beside ${units.length} that no machine may have`;
    this.#add(latencyRow(samples, 0.5, what), latencyRow(samples, 0.99, what));
    const began = performance.now();
    await this.#cluster.destroy(units.map(({ name }) => name));
    this.#options.say(`destroying those took ${seconds(performance.now() - began)}`);
  }
}
