import type { RebalanceProgressBody, RebalancePlanBody } from '@muster/protocol/bodies';
import { machineLabeler } from './machine-label.ts';
import { formatTable } from './table.ts';

type Move = RebalancePlanBody['moves'][number];
type MachineOf = (id: string) => string;

/** Formats moves as a table. */
export function moveTableLines(moves: readonly Move[], machineOf: MachineOf): string[] {
  const rows = moves.map((move) => [
    unitsInWords(move),
    machineOf(move.from),
    machineOf(move.to),
    move.order,
    move.gain ?? move.reason,
  ]);
  return formatTable(['UNIT', 'FROM', 'TO', 'ORDER', 'REASON'], rows, false);
}

export function moveStartedLine(move: Move, machineOf: MachineOf): string {
  return `Moving ${unitsInWords(move)} from ${machineOf(move.from)} to ${machineOf(move.to)}`;
}

/** The part of `musterctl status` about a rebalance. */
export function rebalanceStatusLines(rebalance: RebalanceProgressBody | null): string[] {
  if (rebalance === null) return [];
  const { origin, limit, moved, moves, end } = rebalance;
  if (end?.type === 'failed' && moves.length === 0) {
    return [`  Rebalance: failed: ${end.reason}, after ${moved} moves; asked for by ${origin.by}`];
  }
  const of = limit === null ? '' : ` of at most ${limit}`;
  const why = end === null ? '' : ` (no more are begun: ${end.reason})`;
  return [
    `  Rebalance: ${moved}${of} moves made, ${moves.length} under way${why}; asked for by ${origin.by}`,
    ...moves.map((move) => `    ${moveStartedLine(move, machineLabeler([]))}`),
  ];
}

function unitsInWords({ units: [first = '', ...others] }: Move): string {
  return others.length === 0 ? first : `${first} and ${others.length} with it`;
}
