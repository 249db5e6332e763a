import { readFileSync } from 'node:fs';
import { Cluster } from '../cluster.ts';
import { Lab } from '../lab.ts';
import { startLatencies, systemctlLatencies } from './latency.ts';
import { destroyAll, launch, measureFloor } from './launch.ts';
import { listRow } from './list.ts';
import { cpuMsIn, measureRest } from './rest.ts';
import { percentile } from './row.ts';

/** The name of a figure, with its unit → its value. */
export type Figures = Readonly<Record<string, number>>;

const machines = [1, 2, 3, 4];
const samples = 50;

/** Measures one build on new machines. */
export async function measureRound(dist: string, withRest: boolean): Promise<Figures> {
  const lab = new Lab('bench');
  try {
    const cluster = await Cluster.up(machines.length, { dist }, lab);
    const few = { ...(await oneUnit(cluster, 'no others')), ...(await list(cluster, dist)) };
    const launched = await manyUnits(cluster, 2000);
    await launch(cluster, 2500);
    const many = await oneUnit(cluster, '2500 others');
    return { ...launched, ...few, ...many, ...(withRest ? await atRest(cluster) : {}) };
  } finally {
    await lab.down();
  }
}

/** Requests go to a machine that does not lead, which is the slower case. */
async function follower(cluster: Cluster): Promise<number> {
  const { leader } = await (await cluster.api()).cluster();
  return cluster.numbers.get(leader?.machine ?? '') === 1 ? 2 : 1;
}

async function oneUnit(cluster: Cluster, where: string): Promise<Figures> {
  const floor = await systemctlLatencies(cluster, samples);
  const took = await startLatencies(cluster, samples, await follower(cluster));
  return {
    [`one unit, ${where}: PUT to active, p50, ms`]: percentile(took, 0.5),
    [`one unit, ${where}: systemctl start, p50, ms`]: percentile(floor, 0.5),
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
  const via = await follower(cluster);
  const before = await cpuSeconds(cluster);
  const ms = await launch(cluster, count, via);
  const after = await cpuSeconds(cluster);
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
