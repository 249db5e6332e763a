import { setTimeout as pause } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { messageOf } from '@muster/core/runtime/errors';
import { seconds } from '../../row.ts';
import type { Row } from '../../row.ts';
import { costOf, describeCost } from '../cost.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';
import { basic } from '../specs.ts';

const busyLoops = 2;
const pollEveryMs = 250;
/** How long a request may go on failing, and how long the machines may need to come back. */
const patienceMs = 300_000;

/** Measures a launch while busy loops compete for the processors. It may cost leases, but has to end. */
export async function busyRows(cluster: SimulatedCluster, count: number): Promise<Row[]> {
  const loops = Array.from({ length: busyLoops }, () => new Worker('for (;;);', { eval: true }));
  try {
    const what = `${count} units, ${cluster.machines} machines, beside ${busyLoops} busy loops`;
    return await overloadRows(cluster, { label: 'busy', what }, async () => {
      await cluster.launch(basic(count).units);
      return { note: 'all active', hasFailed: false };
    });
  } finally {
    await Promise.all(loops.map((loop) => loop.terminate()));
  }
}

/** Measures a launch in which etcd stands still when half of the units run. None may start twice. */
export function pausedRows(cluster: SimulatedCluster, count: number, ms: number): Promise<Row[]> {
  const { units } = basic(count);
  const names = units.map(({ name }) => name);
  const what = `${count} units, ${cluster.machines} machines, etcd paused for ${seconds(ms)}`;
  return overloadRows(cluster, { label: 'paused', what }, async () => {
    const over = new AbortController();
    const pausing = pauseEtcd(cluster, { afterStarts: count / 2, ms }, over.signal);
    try {
      const revision = await cluster.put(units, patienceMs);
      await cluster.wait(names, 'launched', revision);
    } finally {
      over.abort();
      await pausing;
    }
    const resumedAt = await pausing;
    // A unit that was active before the pause has lost its state together with its machine's lease.
    await cluster.wait(names, 'launched');
    await cluster.untilAllAreKnown(patienceMs);
    const settled = `settled ${seconds(performance.now() - resumedAt)} after the pause`;
    const repeated = (await cluster.runs()) - count;
    return { note: `${settled}; ${repeated} repeated starts`, hasFailed: repeated !== 0 };
  });
}

/** Returns when etcd was resumed. If the signal aborts, the pause begins at once. */
async function pauseEtcd(
  cluster: SimulatedCluster,
  { afterStarts, ms }: { readonly afterStarts: number; readonly ms: number },
  signal: AbortSignal,
): Promise<number> {
  while (!signal.aborted && (await cluster.runs()) < afterStarts) await pause(pollEveryMs);
  cluster.signalEtcd('SIGSTOP');
  await pause(ms);
  cluster.signalEtcd('SIGCONT');
  return performance.now();
}

/** An error of `work` is a result here, so it becomes a failed row. */
async function overloadRows(
  cluster: SimulatedCluster,
  { label, what }: { readonly label: string; readonly what: string },
  work: () => Promise<{ readonly note: string; readonly hasFailed: boolean }>,
): Promise<Row[]> {
  const plain = { floor: null, ratio: null };
  let outcome = { note: '', hasFailed: true };
  const cost = await costOf(cluster, async () => {
    outcome = await work().catch((error: unknown) => {
      return { note: messageOf(error).split('\n')[0] ?? '', hasFailed: true };
    });
  });
  const { note, hasFailed } = outcome;
  return [
    { ...plain, what: `${label}: ${what}`, measured: `${seconds(cost.ms)}; ${note}`, hasFailed },
    { ...plain, what: `${label}: cost`, measured: describeCost(cost) },
  ];
}
