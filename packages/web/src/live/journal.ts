import { Mutex } from '@muster/core/browser';
import { parseJournalLine } from '../model/journal-line.ts';
import type { JournalLine } from '../model/journal-line.ts';
import { maxTextLength } from '../model/text.ts';
import { streamResponseLines, unitApiPath } from './requests.ts';

export type JournalSource =
  { readonly unit: string; readonly machine: string } | { readonly project: string };

/** Streams the journal of a unit or project. `query` has additional URL parameters for a unit. */
export async function* readJournal(
  source: JournalSource,
  query: string,
  signal: AbortSignal,
): AsyncGenerator<JournalLine[]> {
  const path =
    'project' in source
      ? `journal?project=${source.project}`
      : `${unitApiPath(source.unit)}/journal?machine=${source.machine}&output=short-unix&${query}`;
  for await (const lines of streamResponseLines(path, signal, 2 * maxTextLength))
    yield lines.map(parseJournalLine);
}

const queue = new Mutex();

/**
 * Returns the last journal line that the unit itself wrote, or null. These requests are serialized,
 * so that the browser has connections left for the lists.
 */
export function fetchLastLogLine(
  source: JournalSource,
  unwanted: AbortSignal,
): Promise<string | null> {
  return queue.run(async () => {
    let last: string | null = null;
    if (unwanted.aborted) return last;
    for await (const lines of readJournal(source, 'lines=30', AbortSignal.timeout(10_000))) {
      last = lines.findLast(({ isOwn, text }) => isOwn && text !== '')?.text ?? last;
    }
    return last;
  });
}
