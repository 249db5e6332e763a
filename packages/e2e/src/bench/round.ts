import { readFileSync } from 'node:fs';
import { Cluster } from '../cluster.ts';
import { Lab } from '../lab.ts';
import { startLatencies, systemctlLatencies } from './latency.ts';
import { assertSameLeader, destroyAll, launch, measureFloor, withoutMusterd } from './launch.ts';
import { listRow } from './list.ts';
import { cpuMsIn, measureRest } from './rest.ts';
import { percentile } from './row.ts';

/** The name of a figure, with its unit → its value. */
export type Figures = Readonly<Record<string, number>>;

const machines = [1, 2, 3, 4];
const samples = 100;

/** Measures one build on new machines. The one that is asked does not lead, which is slower. */
export async function measureRound(dist: string, withRest: boolean): Promise<Figures> {
  const lab = new Lab('bench');
  try {
    const cluster = await Cluster.up(machines.length, { dist }, lab);
    const floor = await oneUnitAlone(cluster);
    const few = oneUnit('no others', await startLatencies(cluster, samples), floor);
    await assertSameLeader(cluster);
    const listed = await list(cluster, dist);
    const first = await manyUnits(cluster, 2000);
    await destroyAll(cluster, 2000);
    const launched = meanOf(first, await manyUnits(cluster, 2000));
    await launch(cluster, 2500);
    const rest = withRest ? await atRest(cluster) : {};
    const took = await startLatencies(cluster, samples);
    await assertSameLeader(cluster);
    const many = oneUnit('2500 others', took, await oneUnitAlone(cluster));
    const cold = withRest
      ? { 'one unit, 2500 others: the first after the rest, ms': took[0] ?? Number.NaN }
      : {};
    return { ...launched, ...few, ...many, ...cold, ...listed, ...rest };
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
  const { ms, ratio } = listRow(`unix:${await cluster.lab.socket(1)}`, { present, dist });
  await destroyAll(cluster, present);
  return { 'list-units, p50, ms': ms, 'list-units / node -e 0': ratio ?? Number.NaN };
}

async function manyUnits(cluster: Cluster, count: number): Promise<Figures> {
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

/** Returns the CPU time that each kind of process has used, on all machines together. */
async function cpuSeconds({ lab }: Cluster): Promise<Figures> {
  const sum = async (pid: string): Promise<number> => {
    const stats = await Promise.all(machines.map((m) => lab.sh(m, `cat /proc/${pid}/stat`)));
    return stats.reduce((total, stat) => total + cpuMsIn(stat), 0) / 1000;
  };
  const [etcd] = (await lab.status()).etcd;
  return {
    musterd: await sum('$(systemctl show -P MainPID musterd)'),
    'PID 1': await sum('1'),
    'dbus-daemon': await sum('$(systemctl show -P MainPID dbus)'),
    etcd: cpuMsIn(readFileSync(`/proc/${etcd?.pid}/stat`, 'utf8')) / 1000,
  };
}

async function atRest(cluster: Cluster): Promise<Figures> {
  const { leaderCpu, otherCpu, writes, rss } = await measureRest(cluster, 30);
  return {
    'at rest: leader, % of a core': leaderCpu,
    'at rest: busiest other machine, % of a core': otherCpu,
    'at rest: writes to etcd': writes,
    'at rest: largest RSS, MiB': rss,
  };
}
