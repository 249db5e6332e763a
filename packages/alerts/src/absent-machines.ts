import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Identity } from '@muster/core/model/access';
import type { DataOperation } from '@muster/core/model/data-operation';
import type { Restore } from '@muster/core/recovery/restore';
import type { ClusterProblem } from '@muster/core/status/finding';

/**
 * Returns a `machine-absent` problem for each missing machine. The regular problem ends with the
 * failover, often within seconds, but operators still have to learn of a dead machine. So this one
 * lasts until the machine is back or has been removed from the cluster.
 * @param holders - the certificate identities; null if the cluster was configured by hand
 */
export function absentMachineProblems(
  snapshot: Pick<ClusterSnapshot, 'machines' | 'gone' | 'notified'>,
  holders: readonly Pick<Identity, 'name' | 'role' | 'revoked'>[] | null,
): ClusterProblem[] {
  const code = 'machine-absent';
  const seen = new Set(snapshot.gone?.keys());
  for (const open of snapshot.notified?.open ?? [])
    if (open.code === code) seen.add(open.key.slice('machine/'.length));
  // A server without an agent never registers, so only `server-down` reports its loss.
  const members = holders
    ?.filter(({ name, role, revoked }) => !revoked && (role === 'worker' || seen.has(name)))
    .map(({ name }) => name);
  return (members ?? [...seen])
    .filter((id) => !snapshot.machines.has(id) && snapshot.gone?.get(id) !== 'forgotten')
    .map((id) => ({
      code,
      key: `${code} ${id}`,
      title: `${id} is down`,
      why: 'it is off, its musterd is stopped, or it does not reach etcd',
      remedy: `Start ${id}, or repair its network. That loses nothing.`,
      machines: [id],
    }));
}

/** This covers the time until `setup --restore` restores the next unit, or forgets the machines. */
const betweenRestoresMs = 120_000;

/**
 * Whether a machine was lost before the cluster's restore, and data are being restored now. Its
 * alert would advise `data restore`, which rolls the data back if somebody follows it later.
 */
export function isBeingReplaced(
  snapshot: {
    readonly restore: Pick<Restore, 'late'> | null;
    readonly dataOperations: ReadonlyMap<string, Pick<DataOperation, 'kind' | 'endedAt'>>;
  },
  machine: string,
  now: number,
): boolean {
  if (snapshot.restore?.late?.includes(machine) !== true) return false;
  return [...snapshot.dataOperations.values()].some(
    ({ kind, endedAt = now }) => kind === 'restore' && now - endedAt < betweenRestoresMs,
  );
}
