import { moveOrders, parseRecord, rebalanceEndReasons } from '@muster/core';
import type {
  JsonFields,
  MoveRequester,
  ParseResult,
  Rebalance,
  RequestedMove,
  RequestedMoves,
  StartedMove,
} from '@muster/core';
import type { StoredKey } from '../store/store.ts';
import { readOrigin } from './fields.ts';

export function encodeRebalance(
  { origin, limit, atOnce, moved, moves, end }: Omit<Rebalance, 'modRevision'>,
  nonce: string,
): string {
  return JSON.stringify({ origin, limit, atOnce, moved, moves: moves.map(writeMove), end, nonce });
}

export function parseRebalance(stored: StoredKey): ParseResult<Rebalance> {
  return parseRecord(stored.value, (f) => {
    const end = f.optionalObject('end');
    return {
      origin: readOrigin(f.object('origin')),
      limit: f.countOrNull('limit'),
      atOnce: f.count('atOnce'),
      moved: f.count('moved'),
      moves: f.objects('moves').map(readMove),
      ...(end && {
        end: { type: end.oneOf('type', rebalanceEndReasons), reason: end.text('reason') },
      }),
      modRevision: stored.modRevision,
    };
  });
}

export function encodeRequestedMoves(moves: readonly RequestedMove[], nonce: string): string {
  return JSON.stringify({ moves: moves.map(writeMove), nonce });
}

export function parseRequestedMoves(stored: StoredKey): ParseResult<RequestedMoves> {
  return parseRecord(stored.value, (f) => ({
    moves: f.objects('moves').map(readRequestedMove),
    modRevision: stored.modRevision,
  }));
}

function readRequestedMove(f: JsonFields): RequestedMove {
  const failure = f.optionalText('failure');
  return {
    ...readMove(f),
    asker: readRequester(f.object('asker')),
    failedOn: f.listOfTexts('failedOn'),
    ...(f.isMarked('wasDown') ? { wasDown: true } : {}),
    ...f.optionalLists('down'),
    ...(failure === undefined ? {} : { failure }),
    ...(f.isMarked('isOver') ? { isOver: true } : {}),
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
