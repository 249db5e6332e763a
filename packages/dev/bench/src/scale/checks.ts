import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import type { Row } from '../row.ts';

const checksPerMachine = 5;
const hourMs = 3_600_000;
const mostFlapWrites = 40;
const plain = { floor: null, ratio: null };

/** The units have no names, because one process could not hold all addresses for each machine. */
function fileOf(health: string): string {
  return `[Service]\nExecStart=/bin/web\n${health}\n[X-Fleet]\nCheck=tcp:800%i\nGlobal=true\n`;
}

interface Counted {
  readonly writes: number;
  readonly probes: number;
}

/** Counts the transactions with such a key, and the probes, in `ms` of virtual time. */
async function countFor(cluster: MemoryCluster, ms: number, prefix: string): Promise<Counted> {
  const probesNow = (): number => cluster.machines.reduce((sum, m) => sum + m.prober.probes, 0);
  const before = probesNow();
  let writes = 0;
  cluster.onCommit = (keys) => {
    if (keys.some((key) => key.startsWith(prefix))) writes += 1;
  };
  await cluster.clock.advance(ms);
  return { writes, probes: probesNow() - before };
}

/** Runs real agents and a real leader in memory, with five checked units on each machine. */
export async function restRow(
  machines: number,
  forMs: number,
): Promise<Row & Counted & { readonly passing: number }> {
  const cluster = new MemoryCluster(machines);
  await cluster.start();
  for (let i = 1; i <= checksPerMachine; i += 1)
    await cluster.write(`web@${i}.service`, fileOf(''));
  await cluster.clock.advance(10_000);
  const { states } = (await cluster.machine(1).registry.units.cluster()).snapshot();
  const passing = [...states.values()]
    .flatMap((copies) => [...copies.values()])
    .filter(({ check }) => check?.status === 'passing').length;
  const { writes, probes } = await countFor(cluster, forMs, '/');
  return {
    ...plain,
    what: `checks at rest, ${machines} machines: writes in ${forMs / 1000} simulated s`,
    measured: `${writes} (${passing} passing checks, ${probes} probes)`,
    hasFailed: writes !== 0 || passing !== machines * checksPerMachine || probes <= passing,
    writes,
    probes,
    passing,
  };
}

/** @param seconds - the copy passes for so long, fails for as long, and so on */
export async function flapRow(seconds: number): Promise<Row & Counted> {
  const cluster = new MemoryCluster(1);
  await cluster.start();
  await cluster.write('web@1.service', fileOf(`Environment=HEALTH=flaps-${seconds}`));
  const { writes, probes } = await countFor(cluster, hourMs, '/muster/state/');
  return {
    ...plain,
    what: `a check that changes every ${seconds} s: writes of its state in a simulated hour`,
    measured: `${writes} (${probes} probes)`,
    hasFailed: writes === 0 || writes > mostFlapWrites,
    writes,
    probes,
  };
}

/** The case `checks`. It needs no etcd, and its time is virtual. */
export async function checkRows(machines: number): Promise<Row[]> {
  const rows: Row[] = [await restRow(machines, 60_000)];
  for (const seconds of [4, 15, 45, 90, 170, 305, 610]) rows.push(await flapRow(seconds));
  return rows;
}
