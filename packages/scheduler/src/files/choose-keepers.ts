import { knowsFeature } from '@muster/core';
import type { ClusterSnapshot, Machine } from '@muster/core';

/** The number of keepers with an external etcd. With a managed one, all servers are keepers. */
const wanted = 3;

interface KeeperInput {
  readonly snapshot: Pick<ClusterSnapshot, 'keepers' | 'machines' | 'losses'>;
  /** The ids of the servers of muster's own etcd. Null if etcd is external. */
  readonly servers: readonly string[] | null;
  /** The keepers that have been absent for too long. */
  readonly overdue: ReadonlySet<string>;
}

/**
 * Returns the sorted ids of the machines that are to hold every tree. Working keepers are never
 * replaced, because a new one has to fetch everything.
 */
export function chooseKeepers(input: KeeperInput): string[] {
  const { snapshot, servers, overdue } = input;
  const { machines, losses } = snapshot;
  const current = snapshot.keepers?.machines ?? [];
  const awaited = current.filter(
    (id) =>
      !machines.has(id) &&
      !overdue.has(id) &&
      losses.get(id)?.isForgotten !== true &&
      (servers?.includes(id) ?? true),
  );
  const isAlone = machines.size + awaited.length === 1;
  const canKeep = (machine: Machine): boolean =>
    knowsFeature(machine, 'files') && (isAlone || machine.apiUrl !== null);
  const mayStay = (id: string): boolean => {
    const machine = machines.get(id);
    return machine === undefined ? awaited.includes(id) : canKeep(machine);
  };
  if (servers !== null) return servers.filter(mayStay).sort();

  const isFit = (id: string): boolean => {
    const machine = machines.get(id);
    if (machine !== undefined) return !(machine.isRetiring ?? machine.lacksRoomForTrees ?? false);
    const loss = losses.get(id);
    return loss === undefined || loss.hasShutDown === true;
  };
  const staying = current.filter(mayStay);
  const fit = staying.filter(isFit);
  if (fit.length >= wanted) return fit.slice(0, wanted);
  const others = [...machines.values()]
    .filter((each) => canKeep(each) && each.awaySince === null && each.isRetiring !== true)
    .filter(({ id }) => !current.includes(id))
    .sort(byLargestDisk)
    .map(({ id }) => id);
  // A machine that is full still has most trees, so it is better than no keeper.
  const ranked = new Set([...fit, ...others.filter(isFit), ...staying, ...others]);
  return [...ranked].slice(0, wanted).sort();
}

function byLargestDisk(a: Machine, b: Machine): number {
  return (b.capacity.diskBytes ?? 0) - (a.capacity.diskBytes ?? 0) || (a.id < b.id ? -1 : 1);
}
