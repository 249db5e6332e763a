import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ReachedMachine } from '@muster/core/model/reachability';

export const closedApiReason = 'the leader can no longer connect to its API';

function entryOf({ reachability }: ClusterSnapshot, id: string): ReachedMachine | undefined {
  return reachability?.machines.find(({ machine }) => machine === id);
}

/**
 * Whether a leader has reached the machine's API, and has not found it silent since. The leader
 * itself counts as reachable if it is not alone.
 */
export function isReachable(snapshot: ClusterSnapshot, id: string): boolean {
  if (snapshot.leader?.machine === id) return snapshot.machines.size > 1;
  const entry = entryOf(snapshot, id);
  return entry !== undefined && entry.silentSince === undefined;
}

/**
 * Judges a canary to which the leader could connect before the installation. With `unknown` it
 * neither passes nor fails. Any other machine is `fine`, and so is the leader itself.
 */
export function canaryApiState(
  snapshot: ClusterSnapshot,
  id: string,
): 'fine' | 'closed' | 'unknown' {
  const entry = entryOf(snapshot, id);
  if (entry === undefined || !isProbedCanary(snapshot, id)) return 'fine';
  if (snapshot.leader?.machine === id) return 'fine';
  if (entry.silentSince !== undefined) return 'closed';
  const hasAnswered = entry.bootId === snapshot.machines.get(id)?.bootId && !entry.isSuspect;
  return hasAnswered ? 'fine' : 'unknown';
}

/**
 * Whether a canary has lost all other machines since its installation, as the only server does if it
 * closes its ports. That is no proof, because they may be down. It ends when the record forgets them.
 */
export function isCanaryLeftAlone(snapshot: ClusterSnapshot, id: string): boolean {
  const hadOthers = snapshot.reachability?.machines.some(({ machine }) => machine !== id) === true;
  return hadOthers && snapshot.machines.size === 1 && isProbedCanary(snapshot, id);
}

/** Whether the machine is a canary at work, to which the leader could connect before it installed. */
export function isProbedCanary({ packageUpdates }: ClusterSnapshot, id: string): boolean {
  return [...packageUpdates.values()].some(
    ({ canary, begun }) => canary?.machine === id && canary.wasReachable && begun.includes(id),
  );
}
