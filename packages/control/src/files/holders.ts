import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Digest } from '@muster/core/model/bundle';
import type { Machine } from '@muster/core/model/machine';

export function isBundleReplica({ bundleReplicas }: ClusterSnapshot, machine: string): boolean {
  return bundleReplicas?.machines.includes(machine) ?? false;
}

export function machineHasBundle(
  { bundleCopies }: ClusterSnapshot,
  machine: string,
  digest: Digest,
): boolean {
  return bundleCopies.get(machine)?.has(digest) ?? false;
}

/** Returns the replicas that are present, sorted by id. */
export function presentBundleReplicas({ bundleReplicas, machines }: ClusterSnapshot): Machine[] {
  return bundleReplicas?.machines.flatMap((id) => machines.get(id) ?? []) ?? [];
}

export function replicasWithBundle(snapshot: ClusterSnapshot, digest: Digest): Machine[] {
  return presentBundleReplicas(snapshot).filter(({ id }) => machineHasBundle(snapshot, id, digest));
}

/** Whether a replica has a bundle. One whose musterd is stopped counts only if no replica runs. */
export function isBundleOnReplica(snapshot: ClusterSnapshot, digest: Digest): boolean {
  const present = presentBundleReplicas(snapshot);
  const running = present.filter(({ awaySince }) => awaySince === null);
  return (running.length > 0 ? running : present).some(({ id }) =>
    machineHasBundle(snapshot, id, digest),
  );
}

/** Returns the present machines that have a bundle, replicas first. */
export function machinesWithBundle(snapshot: ClusterSnapshot, digest: Digest): Machine[] {
  const others = [...snapshot.bundleCopies.keys()]
    .filter((id) => machineHasBundle(snapshot, id, digest) && !isBundleReplica(snapshot, id))
    .sort()
    .flatMap((id) => snapshot.machines.get(id) ?? []);
  return [...replicasWithBundle(snapshot, digest), ...others];
}

/**
 * Ranks the replicas as targets for an upload. The query for missing files uses the same order, so
 * that it reaches the same replica as the upload.
 */
export function rankReplicasForUpload(
  snapshot: ClusterSnapshot,
  digest: Digest,
  self: string,
): Machine[] {
  const rank = ({ id, awaySince, lacksRoomForTrees }: Machine): number =>
    (awaySince === null ? 0 : 8) +
    (machineHasBundle(snapshot, id, digest) ? 0 : 4) +
    (lacksRoomForTrees ? 2 : 0) +
    (id === self ? 0 : 1);
  return presentBundleReplicas(snapshot).sort((a, b) => rank(a) - rank(b));
}

/** Names a machine in a message. */
export function formatMachineName({ id, hostname }: Machine): string {
  return `${id} (${hostname})`;
}
