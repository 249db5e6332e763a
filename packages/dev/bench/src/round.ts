import type { Cluster } from '@muster/lab/cluster';
import { Lab } from '@muster/lab/lab';
import { startLatencies, systemctlLatencies } from './latency.ts';
import { assertSameLeader, destroyAll, launch, measureFloor, withoutMusterd } from './launch.ts';
import { listRow } from './list.ts';
import { musterctlOf } from './musterctl.ts';
import { step } from './progress.ts';
import { measureRest } from './rest.ts';
import { percentile } from './row.ts';
import { bootShape, nodeOfMusterd } from './shape.ts';
import type { Shape } from './shape.ts';
import { cpuSeconds } from './usage.ts';

/** The name of a figure, with its unit → its value. */
export type Figures = Readonly<Record<string, number>>;

export interface Round {
  readonly figures: Figures;
  /** The version of Node on which musterd ran. */
  readonly node: string;
}

const samples = 100;

/** Measures one build on new machines. The one that is asked does not lead, which is slower. */
export async function measureRound(dist: string, shape: Shape, withRest: boolean): Promise<Round> {
  const lab = new Lab('bench');
  try {
    step('booting the cluster');
    const cluster = await bootShape(shape, lab, dist);
    const node = await nodeOfMusterd(cluster);
    step(`starting ${samples} units one after the other`);
    const floor = await oneUnitAlone(cluster);
    const few = oneUnit('no others', await startLatencies(cluster, samples), floor);
    await assertSameLeader(cluster);
    const listed = await list(cluster, dist);
    const first = await manyUnits(cluster, 2000);
    await destroyAll(cluster, 2000);
    const launched = meanOf(first, await manyUnits(cluster, 2000));
    step('launching 500 more units');
    await launch(cluster, 2500);
    const rest = withRest ? await atRest(cluster) : {};
    step(`starting ${samples} units one after the other, 2500 units present`);
    const took = await startLatencies(cluster, samples);
    await assertSameLeader(cluster);
    const many = oneUnit('2500 others', took, await oneUnitAlone(cluster));
    const cold = withRest
      ? { 'one unit, 2500 others: the first after the rest, ms': took[0] ?? Number.NaN }
      : {};
    return { node, figures: { ...launched, ...few, ...many, ...cold, ...listed, ...rest } };
  } finally {
    await lab.down();
  }
}

function meanOf(a: Figures, b: Figures): Figures {
  return Object.fromEntries(
    Object.entries(a).map(([name, value]) => [name, (value + (b[name] ?? value)) / 2]),
  );
}

function oneUnitAlone(cluster: Cluster): Promise<number[]> {
  return withoutMusterd(cluster, () => systemctlLatencies(cluster, samples));
}

function oneUnit(where: string, took: number[], floor: number[]): Figures {
  const [ms, floorMs] = [percentile(took, 0.5), percentile(floor, 0.5)];
  return {
    [`one unit, ${where}: PUT to active, p50, ms`]: ms,
    [`one unit, ${where}: systemctl start, p50, ms`]: floorMs,
    [`one unit, ${where}: difference, ms`]: ms - floorMs,
  };
}

async function list(cluster: Cluster, dist: string): Promise<Figures> {
  const present = 10;
  await launch(cluster, present);
  const { ms, ratio } = listRow(await musterctlOf(cluster, dist), present);
  await destroyAll(cluster, present);
  return { 'list-units, p50, ms': ms, 'list-units / node -e 0': ratio ?? Number.NaN };
}

async function manyUnits(cluster: Cluster, count: number): Promise<Figures> {
  step(`${count} units, by systemd alone and then by muster`);
  const floorMs = await measureFloor(cluster, count);
  const before = await cpuSeconds(cluster);
  const ms = await launch(cluster, count);
  const after = await cpuSeconds(cluster);
  await assertSameLeader(cluster);
  const used = (name: string): number => (after[name] ?? 0) - (before[name] ?? 0);
  const cpu = Object.keys(after).map((name) => [`${count} units: CPU of ${name}, s`, used(name)]);
  return {
    [`${count} units: all active, s`]: ms / 1000,
    [`${count} units: systemd alone, s`]: floorMs / 1000,
    [`${count} units: muster / systemd alone`]: ms / floorMs,
    ...Object.fromEntries(cpu),
    [`${count} units: CPU of musterd / PID 1`]: used('musterd') / used('PID 1'),
  };
}

async function atRest(cluster: Cluster): Promise<Figures> {
  const { cpu, memory, writes } = await measureRest(cluster, 30);
  return Object.fromEntries([
    ...cpu.map(({ name, percent }) => [`at rest: ${name}, % of a core`, percent]),
    ['at rest: writes to etcd', writes],
    ...memory.map(({ name, rssMb }) => [`at rest: largest RSS of ${name}, MiB`, rssMb]),
  ]);
}
