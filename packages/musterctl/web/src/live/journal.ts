import { Mutex } from '@muster/core/runtime/concurrency';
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
 * Returns the last journal lines that the unit itself wrote. These requests are serialized,
 * so that the browser has connections left for the lists.
 */
export function fetchLastLogLines(source: JournalSource, unwanted: AbortSignal): Promise<string[]> {
  return queue.run(async () => {
    const own: string[] = [];
    if (unwanted.aborted) return own;
    for await (const lines of readJournal(source, 'lines=60', AbortSignal.timeout(10_000))) {
      for (const { isOwn, text } of lines) if (isOwn && text !== '') own.push(text);
    }
    // After an error, Node.js prints a stack trace and its own version, which would push it out.
    const isNodeCrash = own.some((text) => /^Node\.js v\d/.test(text));
    const error = isNodeCrash ? own.findLastIndex((text) => /^\w*error\b/i.test(text)) : -1;
    return error === -1 ? own.slice(-3) : own.slice(error, error + 2);
  });
}
