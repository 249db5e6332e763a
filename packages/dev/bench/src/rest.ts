import { setTimeout as pause } from 'node:timers/promises';
import type { Cluster } from '@muster/lab/cluster';
import { etcdCounters } from './etcd-counters.ts';
import { step } from './progress.ts';
import type { Row } from './row.ts';
import { etcdUsage, serviceUsage } from './usage.ts';
import type { Usage } from './usage.ts';

/** The musterd of a server, of a worker or, beside an etcd of one's own, of any machine; or etcd. */
type Kind = 'server' | 'worker' | 'machine' | 'etcd';

interface Process extends Usage {
  readonly kind: Kind;
}

const memoryNames: Readonly<Record<Kind, string>> = {
  server: "a server's musterd",
  worker: "a worker's musterd",
  machine: 'a musterd',
  etcd: 'a member of etcd',
};

const cpuNames: Readonly<Record<Kind, string>> = {
  server: 'busiest other server',
  worker: 'busiest worker',
  machine: 'busiest other machine',
  etcd: 'busiest member of etcd',
};

/** Returns each musterd in the order of the machines, and then the members of etcd. */
async function processes(cluster: Cluster): Promise<Process[]> {
  const { servers } = await cluster.lab.status();
  const kindOf = (index: number): Kind => {
    if (servers === 0) return 'machine';
    return index < servers ? 'server' : 'worker';
  };
  return [
    ...(await serviceUsage(cluster, 'musterd')).map((usage, i) => ({ ...usage, kind: kindOf(i) })),
    ...(await etcdUsage(cluster)).map((usage): Process => ({ ...usage, kind: 'etcd' })),
  ];
}

/** Returns of each kind the process with the highest value of `key`. */
function highest(all: readonly Process[], key: keyof Usage): Process[] {
  const found = new Map<Kind, Process>();
  for (const each of all) {
    if (each[key] > (found.get(each.kind)?.[key] ?? -1)) found.set(each.kind, each);
  }
  return [...found.values()];
}

interface AtRest {
  /** `percent` is of one core. */
  readonly cpu: readonly { name: string; percent: number }[];
  readonly memory: readonly (Process & { name: string })[];
  readonly writes: number;
  readonly renewals: number;
  /** The time in which those were counted, which includes reading the processes. */
  readonly countedSeconds: number;
}

function largest(all: readonly Process[]): AtRest['memory'] {
  return highest(all, 'rssMb').map((each) => ({ ...each, name: memoryNames[each.kind] }));
}

/** Measures what musterd and etcd consume while there are no requests. */
export async function measureRest(cluster: Cluster, forSeconds: number): Promise<AtRest> {
  const { leader } = await (await cluster.api()).cluster();
  const leaderIndex = (cluster.numbers.get(leader?.machine ?? '') ?? 1) - 1;
  // For that request, musterd has opened a view of the cluster, which it closes after a minute.
  step('waiting 65 s for the cluster to come to rest');
  await pause(65_000);
  step(`watching the cluster at rest for ${forSeconds} s`);
  // The metrics are read outside of the measured time, because they cost etcd CPU time.
  const etcdBefore = await etcdCounters(cluster);
  const began = performance.now();
  const before = await processes(cluster);
  await pause(forSeconds * 1000);
  // Reading the processes takes time, so two readings of one are more than the pause apart.
  const apartMs = performance.now() - began;
  const after = await processes(cluster);
  const etcdAfter = await etcdCounters(cluster);
  const used = after.map((each, i) => ({ ...each, cpuMs: each.cpuMs - (before[i]?.cpuMs ?? 0) }));
  const percent = (cpuMs = Number.NaN): number => (cpuMs / apartMs) * 100;
  const others = highest(used.toSpliced(leaderIndex, 1), 'cpuMs').map(({ kind, cpuMs }) => ({
    name: cpuNames[kind],
    percent: percent(cpuMs),
  }));
  return {
    cpu: [{ name: 'leader', percent: percent(used[leaderIndex]?.cpuMs) }, ...others],
    memory: largest(after),
    writes: etcdAfter.revision - etcdBefore.revision,
    renewals: etcdAfter.leaseRenewals - etcdBefore.leaseRenewals,
    countedSeconds: Math.round((performance.now() - began) / 1000),
  };
}

export async function restRows(
  cluster: Cluster,
  { forSeconds, present }: { forSeconds: number; present: number },
): Promise<Row[]> {
  const { cpu, memory, writes, renewals, countedSeconds } = await measureRest(cluster, forSeconds);
  const at = `at rest, ${present} units`;
  return [
    ...cpu.map(({ name, percent }) =>
      plain(`CPU ${at}: ${name}`, `${percent.toFixed(2)} % of a core`),
    ),
    {
      ...plain(
        `etcd writes ${at}, ${countedSeconds} s`,
        `${writes} (and ${renewals} lease renewals)`,
      ),
      hasFailed: writes !== 0,
    },
    ...memory.map((each) => memoryRow(at, each)),
  ];
}

/** Measures the memory of musterd and etcd in a cluster that never had units. */
export async function idleMemoryRows(cluster: Cluster): Promise<Row[]> {
  // V8 frees memory 10 to 25 s after the start. Until then, musterd is up to 12 MB larger.
  step('waiting 40 s for the memory of musterd to settle');
  await pause(40_000);
  return largest(await processes(cluster)).map((each) => memoryRow('without units', each));
}

function memoryRow(when: string, { name, rssMb, privateMb }: AtRest['memory'][number]): Row {
  return plain(
    `memory ${when}: largest RSS of ${name}`,
    `${rssMb.toFixed(1)} MiB (${privateMb.toFixed(1)} private)`,
  );
}

function plain(what: string, measured: string): Row {
  return { what, measured, floor: null, ratio: null };
}
