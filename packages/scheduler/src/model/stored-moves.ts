import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { movesUnderWay } from '@muster/core/model/move';
import type { StartedMove } from '@muster/core/model/move';

/** Returns the moves in progress: first those of a rebalance, then all requested ones. */
export function allMoves({ rebalance, moves }: ClusterSnapshot): StartedMove[] {
  return [...(rebalance?.moves ?? []), ...movesUnderWay(moves)];
}

export function movingUnits(snapshot: ClusterSnapshot): Set<string> {
  return new Set(allMoves(snapshot).flatMap(({ units }) => units));
}

/** Returns the units that these moves stop before they start them on the new machine. */
export function unitsStoppedBy(moves: readonly StartedMove[]): string[] {
  return moves.flatMap(({ order, units }) => (order === 'stop-first' ? units : []));
}
