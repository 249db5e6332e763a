import type { ControlContext } from '@muster/control/common/context';
import { MusterError } from '@muster/core/runtime/errors';
import { splitLines } from '@muster/protocol/journal';
import { localJournalQuery } from '@muster/protocol/schemas/journal-schemas';
import { jsonLines } from '../http/exchange.ts';
import { validateQuery } from '../v1/check-body.ts';
import { readJournalQuery, validateUnitName } from '../v1/read-request.ts';

/** journald cuts a program's output at 48 kB, but an entry can also hold a core dump. */
export const maxJournalEntryLength = 1024 ** 2;

/** Yields this machine's part of a merged journal, as lines of the type `LocalJournalLine`. */
export async function* streamLocalJournal(
  { inspector, clock }: ControlContext,
  search: URLSearchParams,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const { units = '', cursor = null, priority } = validateQuery(localJournalQuery, search);
  const [unit = '', ...moreUnits] = units.split(' ').map(validateUnitName);
  const query = {
    ...readJournalQuery(search),
    ...(priority && { priority }),
    output: 'json',
    forMerge: { moreUnits, cursor },
  };
  yield jsonLines([{ type: 'clock', now: Math.floor(clock.now()) }]);
  try {
    const pieces = inspector.journal(unit, query, signal);
    for await (const entries of splitLines(pieces, maxJournalEntryLength)) {
      const lines = entries.map((entry) =>
        entry === null ? '{"type":"too-large"}\n' : `{"type":"entry","fields":${entry}}\n`,
      );
      yield Buffer.from(lines.join(''));
    }
  } catch (error) {
    if (!(error instanceof MusterError)) throw error;
    yield jsonLines([{ type: 'error', code: error.code, message: error.message }]);
  }
}
