import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { basename } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { servers } from './machines.ts';
import type { Product } from './product.ts';

export const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** Returns the number behind a name at the start of a line. */
export function numberIn(text: string, name: string): number {
  const found = new RegExp(`^${name}\\s+(\\d+)`, 'm').exec(text);
  if (found === null) throw new Error(`this kernel does not report ${name}`);
  return Number(found[1]);
}

/** Reads each process or thread of a directory of /proc, and leaves out only those that have ended. */
function readEach<T>(directory: string, read: (path: string, program: string) => T[]): T[] {
  return readdirSync(directory)
    .filter((name) => /^\d+$/.test(name))
    .flatMap((id) => {
      const path = `${directory}/${id}`;
      try {
        return read(path, readlinkSync(`${path}/exe`));
      } catch (error) {
        if (existsSync(`${path}/exe`)) throw error;
        return [];
      }
    });
}

/** Returns PSS in MB. `all` is that of all processes but the workloads; the others are of the product. */
export function memoryOf(
  { machines, programs }: Product,
  which = servers,
): Record<'all' | 'own' | 'etcd' | 'anonymous', number> {
  const all = which.flatMap((machine) =>
    readEach(`${machines.root(machine)}/proc`, (path, program) =>
      basename(program) === 'sleep'
        ? []
        : [{ program, text: readFileSync(`${path}/smaps_rollup`, 'utf8') }],
    ),
  );
  const own = all.filter(({ program }) => program.startsWith(programs));
  if (own.length < which.length) throw new Error(`only ${own.length} processes run ${programs}`);
  const mb = (some: typeof all, name = 'Pss:'): number =>
    (sum(some.map(({ text }) => numberIn(text, name))) * 1024) / 1e6;
  const etcd = own.filter(({ program }) => basename(program) === 'etcd');
  return { all: mb(all), own: mb(own), etcd: mb(etcd), anonymous: mb(own, 'Pss_Anon:') };
}

/** Returns the CPU time of the servers during the next `ms`, in % of a core. */
export async function cpuOf(
  product: Product,
  ms: number,
): Promise<Record<'all' | 'own' | 'etcd', number>> {
  const before = cpuTimes(product);
  await pause(ms);
  const after = cpuTimes(product);
  const earlier = new Map(before.threads.map(({ path, usedMs }) => [path, usedMs]));
  const percent = (usedMs: number): number => (usedMs / (after.at - before.at)) * 100;
  const share = (threads: typeof after.threads): number =>
    percent(sum(threads.map(({ path, usedMs }) => usedMs - (earlier.get(path) ?? 0))));
  return {
    all: percent(after.allMs - before.allMs),
    own: share(after.threads),
    etcd: share(after.threads.filter(({ isEtcd }) => isEtcd)),
  };
}

function cpuTimes({ machines, programs }: Product) {
  const at = performance.now();
  const roots = servers.map((machine) => machines.root(machine));
  const stats = roots.map((root) => readFileSync(`${root}/sys/fs/cgroup/cpu.stat`, 'utf8'));
  const threads = roots.flatMap((root) =>
    readEach(`${root}/proc`, (path, program) =>
      program.startsWith(programs) ? readEach(`${path}/task`, readThread) : [],
    ),
  );
  return { at, allMs: sum(stats.map((text) => numberIn(text, 'usage_usec'))) / 1000, threads };
}

/** The ticks of /proc/PID/stat are too coarse for hundreds of processes that hardly run. */
function readThread(path: string, program: string) {
  const usedMs = Number.parseInt(readFileSync(`${path}/schedstat`, 'utf8'), 10) / 1e6;
  return [{ path, usedMs, isEtcd: basename(program) === 'etcd' }];
}
