import type { Plan } from '@muster/scheduler/placement/plan';
import { Planner } from '@muster/scheduler/planner/planner';
import type { Row } from '../row.ts';
import { ClusterInMemory } from './cluster-in-memory.ts';

export interface PureOptions {
  /** Fewer machines and units. */
  readonly isQuick: boolean;
  /** Gets a line for people about each result. */
  readonly say: (text: string) => void;
}

/** A cluster in memory and its planner. */
class Bench {
  readonly cluster = new ClusterInMemory();
  readonly #planner = new Planner(this.cluster, new Map());
  #relocations: Plan['relocations'] = new Map();
  /**
   * CPU time of the last plan in ms, without the writes. Wall time would depend on other processes.
   */
  lastMs = 0;

  constructor(machines: number) {
    this.cluster.addMachines(machines);
  }

  plan(): Plan {
    const began = process.cpuUsage();
    const model = this.#planner.read();
    const absentSince = new Map([...model.absent].map((machine) => [machine, 0]));
    const plan = this.#planner.plan(model, {
      now: 60_000,
      absentSince,
      certainAfterMs: 10_000,
      relocations: this.#relocations,
      maxReasons: 10,
    });
    const { user, system } = process.cpuUsage(began);
    this.lastMs = (user + system) / 1000;
    this.#relocations = plan.relocations;
    this.cluster.write(plan.changes);
    return plan;
  }

  /** Plans until there is nothing left to change, and once more. @returns ms of that last plan */
  settle(): number {
    do this.cluster.report();
    while (this.plan().changes.length > 0);
    this.plan();
    return this.lastMs;
  }
}

/** Measures the scheduler as a pure function in this process, without etcd and agents. */
export function pureRows({ isQuick, say }: PureOptions): Promise<Row[]> {
  const size: Size = isQuick ? { machines: 100, units: 2_000 } : { machines: 1_000, units: 20_000 };
  const rows: Row[] = [];
  // Warm-up: the time in which V8 compiles the code must not count.
  const warmUp: Size = { machines: 100, units: 4_000 };
  for (const each of placements) placementRow(each, warmUp);
  for (let i = 0; i < 5; i += 1) failoverRow(warmUp);
  const cases: readonly ((size: Size) => Row[])[] = [
    ...placements.map((each) => (of: Size) => [placementRow(each, of)]),
    churnRows,
    failoverRow,
    fullRow,
    ...(isQuick ? [] : [(): Row[] => [largeRow({ machines: 10_000, units: 100_000 })]]),
  ];
  for (const measure of cases) {
    const found = measure(size);
    for (const { what, measured } of found) say(`${what}: ${measured}`);
    rows.push(...found);
  }
  return Promise.resolve(rows);
}

interface Size {
  readonly machines: number;
  readonly units: number;
}

interface PlacementCase {
  readonly name: string;
  readonly fill: (cluster: ClusterInMemory, size: Size) => void;
}

const templates = 40;

const placements: readonly PlacementCase[] = [
  {
    name: 'basic',
    fill: (cluster, { units }) => {
      for (let i = 0; i < units; i += 1) cluster.addUnit(`plain${i}.service`);
    },
  },
  {
    name: 'conflicts',
    fill: (cluster, { units }) => {
      for (let i = 0; i < units; i += 1) {
        const web = `web${i % templates}@`;
        cluster.addUnit(`${web}${i}.service`, `Conflicts=${web}*.service`);
      }
    },
  },
  {
    name: 'affinity',
    fill: (cluster, { units }) => {
      for (let i = 0; i < units / 2; i += 1) {
        cluster.addUnit(`lead${i}.service`);
        cluster.addUnit(`side${i}.service`, `MachineOf=lead${i}.service`);
      }
    },
  },
  {
    name: 'metadata',
    fill: (cluster, { units }) => {
      for (let i = 0; i < units; i += 1) {
        const disk = i % 2 === 0 ? 'ssd' : 'hdd';
        cluster.addUnit(`near${i}.service`, `MachineMetadata=disk=${disk}`);
      }
    },
  },
  {
    name: 'spread',
    fill: (cluster, { units }) => {
      for (let i = 0; i < units; i += 1) {
        cluster.addUnit(`wide${i % templates}@${i}.service`, 'Spread=zone');
      }
    },
  },
  {
    name: 'global',
    fill: (cluster, { units, machines }) => {
      for (let i = 0; i < units / machines; i += 1)
        cluster.addUnit(`all${i}.service`, 'Global=true');
    },
  },
  {
    name: 'unschedulable',
    fill: (cluster, { units }) => {
      for (let i = 0; i < units; i += 1) {
        cluster.addUnit(`lost${i}.service`, 'MachineMetadata=zone=nowhere');
      }
    },
  },
];

function placementRow({ name, fill }: PlacementCase, size: Size): Row {
  const bench = new Bench(size.machines);
  // The planner parses each unit once. A first plan without machines does this before the
  // measurement.
  const { cluster } = bench;
  fill(cluster, size);
  cluster.hideMachines();
  bench.plan();
  cluster.showMachines();
  const { changes, unplaced } = bench.plan();
  const decided = unplaced.length + changes.reduce((sum, { assign }) => sum + assign.length, 0);
  if (decided < size.units) throw new Error(`${name}: ${decided} of ${size.units} units decided`);
  const rate = perSecond(decided, bench);
  const restMs = bench.settle();
  const heap = `heap ${megabytes(process.memoryUsage().heapUsed)}`;
  return {
    what: `pure: ${name}, ${size.units} units on ${size.machines} machines`,
    measured: `${rate.toLocaleString('en')}/s, ${restMs.toFixed(2)} ms at rest, ${heap}`,
    floor: null,
    ratio: null,
  };
}

/** Replaces one unit of many by another one, again and again. */
function churnRows({ machines, units }: Size): Row[] {
  const bench = new Bench(machines);
  for (let i = 0; i < units; i += 1) {
    const web = `web${i % templates}@`;
    bench.cluster.addUnit(`${web}${i}.service`, i % 2 === 0 ? '' : `Conflicts=${web}*.service`);
  }
  bench.settle();
  const rounds = 200;
  const times: number[] = [];
  for (let i = 0; i < rounds; i += 1) {
    const web = `web${i % templates}@`;
    bench.cluster.removeUnit(`${web}${i}.service`);
    bench.cluster.addUnit(`${web}${units + i}.service`, `Conflicts=${web}*.service`);
    const { changes } = bench.plan();
    if (changes.length !== 2) throw new Error(`churn: ${changes.length} changes instead of 2`);
    times.push(bench.lastMs);
    bench.cluster.report();
  }
  times.sort((a, b) => a - b);
  const [p50 = NaN, p99 = NaN] = [times[rounds / 2], times[Math.floor(rounds * 0.99)]];
  return [
    {
      what: `pure: churn, one unit for another among ${units}`,
      measured: `p50 ${p50.toFixed(2)} ms, p99 ${p99.toFixed(2)} ms a plan`,
      floor: null,
      ratio: null,
    },
  ];
}

function failoverRow({ machines, units }: Size): Row[] {
  const bench = new Bench(machines);
  for (let i = 0; i < units; i += 1) bench.cluster.addUnit(`plain${i}.service`);
  bench.settle();
  const lost = machines / 10;
  for (let i = 0; i < lost; i += 1) bench.cluster.loseMachine(i * 10);
  const { changes } = bench.plan();
  if (changes.length !== units / 10) throw new Error(`failover: ${changes.length} units moved`);
  const rate = perSecond(changes.length, bench);
  return [
    {
      what: `pure: failover of ${lost} of ${machines} machines, ${units} units`,
      measured: `${changes.length} moved, ${bench.lastMs.toFixed(0)} ms, ${rate.toLocaleString('en')}/s`,
      floor: null,
      ratio: null,
    },
  ];
}

/**
 * Units wait because all machines are full. Each plan has to check them again and changes nothing.
 */
function fullRow({ machines, units }: Size): Row[] {
  const bench = new Bench(machines);
  const perMachine = 8;
  const waiting = units / 5;
  for (let i = 0; i < machines * perMachine + waiting; i += 1) {
    bench.cluster.addUnit(`takes${i}.service`, 'MemoryReservation=1G');
  }
  bench.settle();
  const times: number[] = [];
  for (let i = 0; i < 20; i += 1) {
    const { changes, unplaced } = bench.plan();
    if (changes.length > 0 || unplaced.length !== waiting) throw new Error('full: units moved');
    times.push(bench.lastMs);
  }
  times.sort((a, b) => a - b);
  const p50 = times[times.length / 2] ?? NaN;
  return [
    {
      what: `pure: full, ${waiting} units wait for ${machines} full machines`,
      measured: `p50 ${p50.toFixed(1)} ms a plan, at most ${(times.at(-1) ?? NaN).toFixed(1)} ms`,
      floor: null,
      ratio: null,
    },
  ];
}

function largeRow({ machines, units }: Size): Row {
  const began = performance.now();
  const bench = new Bench(machines);
  for (let i = 0; i < units; i += 1) {
    const web = `web${i % templates}@`;
    const fleet = ['', `Conflicts=${web}*.service`, 'MachineMetadata=disk=ssd', '', ''][i % 5];
    bench.cluster.addUnit(`${web}${i}.service`, fleet);
  }
  const { changes } = bench.plan();
  if (changes.length !== units) throw new Error(`${changes.length} of ${units} units placed`);
  const restMs = bench.settle();
  const seconds = (performance.now() - began) / 1000;
  const { rss } = process.memoryUsage();
  return {
    what: `pure: ${machines} machines, ${units} units, all of them placed`,
    measured: `${seconds.toFixed(1)} s, ${megabytes(rss)}, ${restMs.toFixed(2)} ms at rest`,
    floor: null,
    ratio: null,
  };
}

function perSecond(decided: number, { lastMs }: Bench): number {
  return Math.round(decided / (lastMs / 1000));
}

function megabytes(bytes: number): string {
  return `${Math.round(bytes / 1e6)} MB`;
}
