import { waitFor } from '@muster/lab/lab';
import type { StoredRecord } from '../store-access.ts';
import { aimedFaults, isAimed } from './fault.ts';
import type { Fault, Operation, PlannedFault } from './fault.ts';
import type { Tools } from './inject-fault.ts';

/** Finds the server that a fault aims at. @throws if etcd has no leader for 30 s */
export async function aimFault(
  { store, cluster }: Tools,
  fault: Exclude<PlannedFault, Operation>,
): Promise<Exclude<Fault, Operation>> {
  if (!isAimed(fault)) return fault;
  const [role, kind] = aimedFaults[fault.kind];
  const leader = await waitFor<number>(
    'etcd to have a leader',
    async () => {
      const value = await store.leader();
      return value === null ? { done: false, saw: 'no member leads' } : { done: true, value };
    },
    30_000,
  );
  if (role === 'leader') return { kind, machine: leader, forMs: fault.forMs };
  const { records } = await store.read();
  const [machine = leader] = [...cluster.numbers]
    .filter(([, number]) => number !== leader && store.members.includes(number))
    .toSorted(([a], [b]) => assignmentsOf(records, b) - assignmentsOf(records, a))
    .map(([, number]) => number);
  return { kind, machine, forMs: fault.forMs };
}

function assignmentsOf(records: readonly StoredRecord[], machineId: string): number {
  return records.filter(({ key }) => key.startsWith(`assignment/${machineId}/`)).length;
}
