import { moveOrders, rebalanceEndReasons } from '@muster/core/model/move';
import type {
  MoveRequester,
  Rebalance,
  RequestedMove,
  RequestedMoves,
  StartedMove,
} from '@muster/core/model/move';
import type { JsonFields } from '@muster/core/text/json-fields';
import * as field from './fields.ts';
import { singletonCodec } from './table-codec.ts';

export function encodeRebalance(
  { origin, limit, atOnce, moved, moves, end }: Omit<Rebalance, 'modRevision'>,
  nonce: string,
): string {
  return JSON.stringify({ origin, limit, atOnce, moved, moves: moves.map(writeMove), end, nonce });
}

export const { parse: parseRebalance } = singletonCodec<Rebalance>({
  origin: field.origin,
  limit: field.nullable(field.count),
  atOnce: field.count,
  moved: field.count,
  moves: (f, name) => f.objects(name).map(readMove),
  end: field.optional(field.object({ type: field.oneOf(rebalanceEndReasons), reason: field.text })),
});

export function encodeRequestedMoves(moves: readonly RequestedMove[], nonce: string): string {
  return JSON.stringify({ moves: moves.map(writeMove), nonce });
}

export const { parse: parseRequestedMoves } = singletonCodec<RequestedMoves>({
  moves: (f, name) => f.objects(name).map(readRequestedMove),
});

function readRequestedMove(f: JsonFields): RequestedMove {
  return {
    ...readMove(f),
    asker: readRequester(f.object('asker')),
    failedOn: f.listOfTexts('failedOn'),
    ...f.marks('wasDown'),
    ...f.optionalLists('down'),
    ...f.optionalTexts('failure'),
    ...f.marks('isOver'),
  };
}

function readRequester(f: JsonFields): MoveRequester {
  const type = f.oneOf('type', ['drain', 'user', 'rolling']);
  switch (type) {
    case 'drain':
      return { type, machine: f.text('machine') };
    case 'user':
      return { type, by: f.text('by') };
    case 'rolling':
      return { type, unitRevision: f.count('unitRevision') };
  }
}

/** Converts a move for storage, which pairs each unit with its revision. */
function writeMove({ units, revisions, ...move }: StartedMove): object {
  return { ...move, units: units.map((unit, i) => ({ unit, revision: revisions[i] })) };
}

function readMove(f: JsonFields): StartedMove {
  const units = f.objects('units');
  return {
    units: units.map((unit) => unit.text('unit')),
    revisions: units.map((unit) => unit.count('revision')),
    from: f.text('from'),
    to: f.text('to'),
    order: f.oneOf('order', moveOrders),
    reason: f.text('reason'),
  };
}
