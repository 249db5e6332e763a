import type { ClusterSnapshot, ReachedMachine } from '@muster/core';

export const closedApiReason = 'the leader can no longer connect to its API';

function entryOf({ reachability }: ClusterSnapshot, id: string): ReachedMachine | undefined {
  return reachability?.machines.find(({ machine }) => machine === id);
}

/** Whether a leader has reached the machine's API, and has not found it silent since. */
export function isApiReachable(snapshot: ClusterSnapshot, id: string): boolean {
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

/** Whether the machine is a canary at work, to which the leader could connect before it installed. */
export function isProbedCanary({ packageUpdates }: ClusterSnapshot, id: string): boolean {
  return [...packageUpdates.values()].some(
    ({ canary, begun }) => canary?.machine === id && canary.wasReachable && begun.includes(id),
  );
}
