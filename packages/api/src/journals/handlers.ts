import { setMaxListeners } from 'node:events';
import type { Clock, ClusterSnapshot } from '@muster/core';
import type { JournalPosition, MergedJournalRequest } from '@muster/protocol';
import { journalRequest } from '@muster/protocol/schemas/journal-schemas';
import { projectOwnsUnitName, wasUnitOnMachine } from '../access/deployer-rights.ts';
import { projectScopedContext } from '../http/project-scoped-context.ts';
import type { ApiContext } from '../http/context.ts';
import { sendStream } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import type { HandlersOf } from '../http/router.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { readValidJson } from '../v1/check-body.ts';
import { streamLocalJournal } from './local-journal.ts';
import { streamMergedJournal } from './merged-journal.ts';
import type { journalOperations } from './operations.ts';

const aliveEveryMs = 1000;

export function journalHandlers(context: ApiContext): HandlersOf<typeof journalOperations> {
  const merged = new StreamLimit(20, 'merged journals');
  const parts = new StreamLimit(100, 'parts of merged journals');
  const { clock } = context;
  return {
    '/v1/journal': {
      POST: async (exchange) => {
        const asked = await readValidJson(exchange, journalRequest);
        const { project } = exchange.caller;
        const request =
          project === undefined
            ? asked
            : narrowToProject((await context.units.cluster()).snapshot(), project, asked);
        await merged.run(() =>
          sendLines(exchange, clock, (signal) =>
            streamMergedJournal(projectScopedContext(context, exchange), request, signal),
          ),
        );
      },
    },
    '/v1/local/journal': {
      GET: (exchange) =>
        parts.run(() =>
          sendLines(exchange, clock, (signal) =>
            streamLocalJournal(projectScopedContext(context, exchange), exchange.query, signal),
          ),
        ),
    },
  };
}

/**
 * Streams the lines, with a keep-alive each second, so that a quiet journal is not taken as lost.
 * @param open - yields only whole lines. Its signal aborts when the response ends, for any reason.
 */
async function sendLines(
  exchange: HttpExchange,
  clock: Clock,
  open: (signal: AbortSignal) => AsyncIterable<Uint8Array>,
): Promise<void> {
  const { res } = exchange;
  const ended = new AbortController();
  const end = (): void => ended.abort();
  if (exchange.signal.aborted) return void res.destroy();
  exchange.signal.addEventListener('abort', end);
  // Lift Node's listener limit, because each machine's reader listens to this signal.
  setMaxListeners(0, ended.signal);
  const showLife = async (): Promise<void> => {
    while (!ended.signal.aborted) {
      const isOpen = res.headersSent && !res.writableEnded && !res.writableNeedDrain;
      if (isOpen) res.write('{"type":"alive"}\n');
      await clock.sleep(aliveEveryMs, ended.signal);
    }
  };
  const head = { status: 200, contentType: 'application/x-ndjson', follow: true };
  await Promise.all([showLife(), sendStream(exchange, open(ended.signal), head).finally(end)]);
}

/**
 * Narrows a deployer's request to its project. The positions of a resumed journal name units, too.
 * Units of other projects are dropped and not refused, because a unit may have been destroyed since.
 */
function narrowToProject(
  snapshot: ClusterSnapshot,
  project: string,
  request: MergedJournalRequest,
): MergedJournalRequest {
  if ((request.project ?? project) !== project) {
    throw new HttpError(403, 'forbidden', `a deployer of ${project} reads only its journals`);
  }
  const { resume } = request;
  if (resume === undefined) return { ...request, project };
  const positions = resume.positions.flatMap((position) => {
    const narrow = (part: JournalPosition['added']): JournalPosition['added'] => {
      const units = (part?.units ?? []).filter(
        (unit) =>
          projectOwnsUnitName(snapshot, project, unit) &&
          wasUnitOnMachine(snapshot, unit, position.machine),
      );
      return part === null || units.length === 0 ? null : { ...part, units };
    };
    const followed = narrow(position.followed);
    return followed === null ? [] : { ...position, followed, added: narrow(position.added) };
  });
  return { ...request, project, resume: { ...resume, positions } };
}
