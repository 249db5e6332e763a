import { ApiError, UnreachableError } from '@muster/client';
import { realTimer } from '@muster/core';
import { journalPositionAfter } from '@muster/protocol';
import type { JournalLine, JournalPosition, JournalRequest } from '@muster/protocol';
import { OperationError } from '../args/errors.ts';
import { isUnavailableError } from '../connection/api-errors.ts';
import type { Context } from '../connection/context.ts';
import { hostNameRefresher } from '../connection/host-names.ts';
import { formatJournalEntry, missingJournalMessage } from '../output/journal-lines.ts';
import { machineLabel, shortId } from '../output/machine-label.ts';

const retryMs = 1000;

interface Plan {
  readonly request: JournalRequest & { readonly lines: number | null };
  readonly format: string;
  readonly signal: AbortSignal;
}

/** Prints the merged journal. @throws {OperationError} at the end, if a machine was unreadable */
export async function showMergedJournal(context: Context, plan: Plan): Promise<void> {
  const { terminal } = context;
  const { request, format } = plan;
  const hostOf = hostFinder(context);
  // Each machine sends its last N lines. The client trims the merged list to save server memory.
  let limit = request.lines;
  let isComplete = true;
  const texts: string[] = [];
  for await (const lines of resumedLines(context, plan)) {
    for (const line of lines) {
      if (line.type === 'error') throw new ApiError(400, { error: line });
      if (line.type === 'entry')
        texts.push(`${formatJournalEntry(line, format, await hostOf(line.machine))}\n`);
      if (line.type === 'missing') {
        terminal.printError(missingJournalMessage(line, await hostOf(line.machine), Date.now()));
        isComplete &&= line.leftAt !== null;
      }
      if (limit !== null && (line.type === 'current' || texts.length > 2 * limit)) {
        texts.splice(0, texts.length - limit);
      }
      if (line.type === 'current') limit = null;
    }
    if (limit !== null) continue;
    while (texts.length > 0) await terminal.write(Buffer.from(texts.splice(0, 10_000).join('')));
  }
  if (!isComplete && request.follow !== true) throw new OperationError('the journal is incomplete');
}

/** Streams the merged journal. With --follow, it reconnects and resumes after the last line. */
async function* resumedLines(
  { terminal, connect }: Context,
  { request, signal }: Plan,
): AsyncGenerator<JournalLine[]> {
  const positions = new Map<string, JournalPosition>();
  let beganAt: number | null = null;
  let isReported = false;
  while (!signal.aborted) {
    const next: JournalRequest =
      beganAt === null
        ? request
        : { ...request, resume: { beganAt, positions: [...positions.values()] } };
    try {
      for await (const lines of connect().mergedJournal(next, signal)) {
        isReported = false;
        for (const line of lines) notePosition(positions, line);
        beganAt ??= lines.find((line) => line.type === 'current')?.beganAt ?? null;
        yield lines;
      }
      if (beganAt !== null && request.follow !== true) return;
      throw new UnreachableError('musterd ended the journal early');
    } catch (error) {
      if (signal.aborted) return;
      if (beganAt === null || request.follow !== true || !isUnavailableError(error)) throw error;
      if (!isReported) terminal.printError(`-- ${error.message}; trying again --`);
      isReported = true;
    }
    await realTimer.sleep(retryMs, signal);
  }
}

function notePosition(positions: Map<string, JournalPosition>, line: JournalLine): void {
  if (line.type === 'position') positions.set(line.position.machine, line.position);
  if (line.type !== 'entry') return;
  const position = positions.get(line.machine);
  if (position !== undefined) positions.set(line.machine, journalPositionAfter(position, line));
}

/** Returns a host name lookup, also for piped output. It refetches once per unknown machine. */
function hostFinder({ environment, connect }: Context): (id: string) => Promise<string> {
  const seen = new Set<string>();
  return async (id) => {
    if (environment['MUSTER_HOSTNAMES'] === 'no') return shortId(id);
    if (!seen.has(id) && machineLabel(id, null, false) === shortId(id))
      await hostNameRefresher()(connect());
    seen.add(id);
    return machineLabel(id, null, false);
  };
}
