import { setTimeout as pause } from 'node:timers/promises';
import type { Cluster } from '@muster/lab/cluster';
import { monotonicMs } from './evidence.ts';
import { readMachine, unsettled } from './settle.ts';
import type { RequestedState } from './settle.ts';
import type { StoreAccess, StoredRecord } from './store-access.ts';
import { underWay } from './under-way.ts';
import type { CastUnit } from './units.ts';

/** The cluster has to settle within this time after the last fault. */
const settleWithinMs = 60_000;
const everyMs = 500;
/** So many checks in a row must find no problem. One alone may miss a change that is under way. */
const checksInARow = 3;

/**
 * Waits until the machines run what is requested in the store.
 * @param stoppedByHand - units that may also be down
 * @returns the problems that were left when the time was over; empty: the cluster has settled
 */
export async function converge(
  cluster: Cluster,
  store: StoreAccess,
  cast: readonly CastUnit[],
  stoppedByHand: ReadonlySet<string> = new Set(),
): Promise<readonly string[]> {
  const end = monotonicMs() + settleWithinMs;
  let good = 0;
  for (;;) {
    const problems = await findProblems(cluster, store, { cast, stoppedByHand }).catch(
      (error: unknown) => [String(error)],
    );
    good = problems.length === 0 ? good + 1 : 0;
    if (good === checksInARow) return [];
    if (problems.length > 0 && monotonicMs() > end) return problems;
    await pause(everyMs);
  }
}

async function findProblems(
  cluster: Cluster,
  store: StoreAccess,
  { cast, stoppedByHand }: { cast: readonly CastUnit[]; stoppedByHand: ReadonlySet<string> },
): Promise<readonly string[]> {
  const { records } = await store.read();
  const requested = { ...readRequestedState(cluster, records), stoppedByHand };
  const machines = [...cluster.numbers.values()];
  const found = await Promise.all(machines.map((machine) => readMachine(cluster, machine)));
  return [
    ...unsettled(cast, requested, found),
    ...underWay(records),
    ...(await strayMembers(store)),
  ];
}

/** The next round would not be what its schedule says if a member of etcd were still missing. */
async function strayMembers(store: StoreAccess): Promise<readonly string[]> {
  const all = await Promise.all(store.members.map((member) => store.status(member)));
  return all.flatMap((status, i) => {
    if (status === null) return [`member ${i + 1} of etcd does not answer`];
    return status.role === 'leaderless' ? [`member ${i + 1} of etcd has no leader`] : [];
  });
}

function readRequestedState(
  cluster: Cluster,
  records: readonly StoredRecord[],
): Omit<RequestedState, 'stoppedByHand'> {
  const desired = new Map<string, string>();
  const metadata = new Map<number, Readonly<Record<string, unknown>>>();
  for (const { key, record } of records) {
    const [kind, name = ''] = key.split('/');
    if (kind === 'unit') desired.set(name, String(record?.['desiredState']));
    const values = record?.['metadata'];
    if (kind !== 'machine-settings' || typeof values !== 'object' || values === null) continue;
    metadata.set(cluster.numbers.get(name) ?? 0, { ...values });
  }
  return { desired, metadata };
}
