import type { ClusterSnapshot, Machine } from '@muster/core';
import type { Digest } from '@muster/core/files';

export function isKeeper({ keepers }: ClusterSnapshot, machine: string): boolean {
  return keepers?.machines.includes(machine) ?? false;
}

export function machineHasTree(
  { treeCopies }: ClusterSnapshot,
  machine: string,
  digest: Digest,
): boolean {
  return treeCopies.get(machine)?.has(digest) ?? false;
}

/** Returns the keepers that are present, sorted by id. */
export function presentKeepers({ keepers, machines }: ClusterSnapshot): Machine[] {
  return keepers?.machines.flatMap((id) => machines.get(id) ?? []) ?? [];
}

export function keepersWithTree(snapshot: ClusterSnapshot, digest: Digest): Machine[] {
  return presentKeepers(snapshot).filter(({ id }) => machineHasTree(snapshot, id, digest));
}

/** Whether a keeper has a tree. One whose musterd is stopped counts only if no keeper runs. */
export function isTreeOnKeeper(snapshot: ClusterSnapshot, digest: Digest): boolean {
  const present = presentKeepers(snapshot);
  const running = present.filter(({ awaySince }) => awaySince === null);
  return (running.length > 0 ? running : present).some(({ id }) =>
    machineHasTree(snapshot, id, digest),
  );
}

/** Returns the present machines that have a tree, keepers first. */
export function machinesWithTree(snapshot: ClusterSnapshot, digest: Digest): Machine[] {
  const others = [...snapshot.treeCopies.keys()]
    .filter((id) => machineHasTree(snapshot, id, digest) && !isKeeper(snapshot, id))
    .sort()
    .flatMap((id) => snapshot.machines.get(id) ?? []);
  return [...keepersWithTree(snapshot, digest), ...others];
}

/**
 * Ranks the keepers as targets for an upload. The query for missing files uses the same order, so
 * that it reaches the same keeper as the upload.
 */
export function rankKeepersForUpload(
  snapshot: ClusterSnapshot,
  digest: Digest,
  self: string,
): Machine[] {
  const rank = ({ id, awaySince, lacksRoomForTrees }: Machine): number =>
    (awaySince === null ? 0 : 8) +
    (machineHasTree(snapshot, id, digest) ? 0 : 4) +
    (lacksRoomForTrees ? 2 : 0) +
    (id === self ? 0 : 1);
  return presentKeepers(snapshot).sort((a, b) => rank(a) - rank(b));
}

/** Names a machine in a message. */
export function formatMachineName({ id, hostname }: Machine): string {
  return `${id} (${hostname})`;
}
