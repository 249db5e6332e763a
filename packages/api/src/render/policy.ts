import type { ClusterSnapshot } from '@muster/core';
import type { PolicyBody, RebalanceBody } from '@muster/protocol';

/** The policy of the cluster, with defaults for what no operator has set. */
export function renderPolicy({ policy }: ClusterSnapshot): PolicyBody {
  return {
    placement: policy?.placement ?? 'spread',
    rebalance: policy?.rebalance ?? 'manual',
    origin: policy?.origin ?? null,
  };
}

export function renderRebalance({
  rebalance,
}: Pick<ClusterSnapshot, 'rebalance'>): RebalanceBody | null {
  if (rebalance === null) return null;
  const { origin, limit, atOnce, moved, moves, end = null } = rebalance;
  const shown = moves.map(({ units, from, to, order, reason }) => {
    return { units, from, to, order, reason };
  });
  return { origin, limit, atOnce, moved, moves: shown, end };
}
