import { readFileSync } from 'node:fs';
import type { Cluster } from '@muster/lab/cluster';
import { machinesOf } from './shape.ts';

/** The resources that a process has used. */
export interface Usage {
  /** CPU time since its start. */
  readonly cpuMs: number;
  readonly rssMb: number;
  /** The part of the RSS that is not mapped from files, such as the executable. */
  readonly privateMb: number;
}

const ticksPerSecond = 100;

/** Returns the usage of a service's main process on each machine, in their order. */
export function serviceUsage(cluster: Cluster, unit: string): Promise<Usage[]> {
  return processUsage(cluster, `$(systemctl show -P MainPID ${unit})`);
}

/** @param pid - a word for each machine's shell that gives the pid there */
function processUsage(cluster: Cluster, pid: string): Promise<Usage[]> {
  const command = `cd /proc/${pid} && cat stat status`;
  return Promise.all(
    machinesOf(cluster).map(async (machine) => usageIn(await cluster.lab.sh(machine, command))),
  );
}

/** Returns the usage of each member of etcd. */
export async function etcdUsage({ lab }: Cluster): Promise<Usage[]> {
  return (await lab.status()).etcd.map(({ pid }) =>
    usageIn(
      ['stat', 'status'].map((file) => readFileSync(`/proc/${pid}/${file}`, 'utf8')).join(''),
    ),
  );
}

/** @param text - the content of /proc/PID/stat, followed by that of /proc/PID/status */
function usageIn(text: string): Usage {
  const [stat = ''] = text.split('\n');
  // After the command's name in brackets, utime and stime have the indexes 11 and 12.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const mb = (name: string): number =>
    Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(text)?.[1]) / 1024;
  return {
    cpuMs: ((Number(fields[11]) + Number(fields[12])) * 1000) / ticksPerSecond,
    rssMb: mb('VmRSS'),
    privateMb: mb('RssAnon'),
  };
}

/** Returns the CPU time that each kind of process has used, on all machines together. */
export async function cpuSeconds(cluster: Cluster): Promise<Record<string, number>> {
  return {
    musterd: totalSeconds(await serviceUsage(cluster, 'musterd')),
    'PID 1': totalSeconds(await processUsage(cluster, '1')),
    'dbus-daemon': totalSeconds(await serviceUsage(cluster, 'dbus')),
    etcd: totalSeconds(await etcdUsage(cluster)),
  };
}

function totalSeconds(all: readonly Usage[]): number {
  return all.reduce((total, { cpuMs }) => total + cpuMs, 0) / 1000;
}
