import { setMaxListeners } from 'node:events';
import { projectOwnsUnitName, wasUnitOnMachine } from '@muster/control/access/deployer-rights';
import { logsCoverUnit } from '@muster/control/access/log-readers';
import { perServer } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { allProjects } from '@muster/core/model/access';
import type { Clock } from '@muster/core/runtime/clock';
import { runPeriodically } from '@muster/core/runtime/periodic';
import type { JournalPosition, MergedJournalRequest } from '@muster/protocol/journal';
import * as schemas from '@muster/protocol/schemas/journal-schemas';
import { sendStream } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { projectScopedContext } from '../http/project-scoped-context.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { readValidJson } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { streamLocalJournal } from './local-journal.ts';
import { streamMergedJournal } from './merged-journal.ts';

const aliveEveryMs = 1000;
const merged = perServer(() => new StreamLimit(20, 'merged journals'));
const parts = perServer(() => new StreamLimit(100, 'parts of merged journals'));

export const journalOperations = defineOperations({
  '/v1/journal': {
    POST: {
      isReadOnly: true,
      deployers: 'journal',
      allowsLogReaders: true,
      summary: 'Streams the journals of units from all their machines, merged by time.',
      description: 'Each line is one JSON object. One musterd serves 20 merged journals at a time.',
      errors: ['not-found', 'not-placed', 'too-many-streams'],
      handle: async (exchange, context) => {
        const asked = await readValidJson(exchange, schemas.journalRequest);
        const { caller } = exchange;
        const request =
          caller.role === 'admin'
            ? asked
            : narrowToCaller((await context.units.cluster()).snapshot(), caller, asked);
        await merged(context).run(() =>
          sendLines(exchange, context.clock, (signal) =>
            streamMergedJournal(projectScopedContext(context, exchange), request, signal),
          ),
        );
      },
    },
  },
  '/v1/local/journal': {
    GET: {
      roles: ['server'],
      summary: "Streams this machine's part of a merged journal.",
      description:
        "The caller sends exact names, because journalctl does not apply a followed pattern to new instances. When a unit is added, the caller reads that unit up to the machine's cursor, and then all units from there.",
      query: schemas.localJournalQuery,
      isLocal: true,
      errors: ['too-many-streams'],
      handle: (exchange, context) =>
        parts(context).run(() =>
          sendLines(exchange, context.clock, (signal) =>
            streamLocalJournal(projectScopedContext(context, exchange), exchange.query, signal),
          ),
        ),
    },
  },
});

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
  const showLife = (): Promise<void> =>
    runPeriodically({ clock, everyMs: aliveEveryMs, signal: ended.signal }, () => {
      const isOpen = res.headersSent && !res.writableEnded && !res.writableNeedDrain;
      if (isOpen) res.write('{"type":"alive"}\n');
    });
  const head = { status: 200, contentType: 'application/x-ndjson', follow: true };
  await Promise.all([showLife(), sendStream(exchange, open(ended.signal), head).finally(end)]);
}

/**
 * Narrows the request of a deployer or reader. The positions of a resumed journal name units, too.
 * Units of other projects are dropped and not refused, because a unit may have been destroyed since.
 */
function narrowToCaller(
  snapshot: ClusterSnapshot,
  { role, logs, project = logs ?? '' }: HttpExchange['caller'],
  request: MergedJournalRequest,
): MergedJournalRequest {
  const own = project === allProjects ? {} : { project };
  if (project !== allProjects && (request.project ?? project) !== project) {
    throw new RequestError('forbidden', `a ${role} of ${project} reads only its journals`);
  }
  const covers = logs === undefined ? projectOwnsUnitName : logsCoverUnit;
  const { resume } = request;
  if (resume === undefined) return { ...request, ...own };
  const positions = resume.positions.flatMap((position) => {
    const narrow = (part: JournalPosition['added']): JournalPosition['added'] => {
      const units = (part?.units ?? []).filter(
        (unit) =>
          covers(snapshot, project, unit) && wasUnitOnMachine(snapshot, unit, position.machine),
      );
      return part === null || units.length === 0 ? null : { ...part, units };
    };
    const followed = narrow(position.followed);
    return followed === null ? [] : { ...position, followed, added: narrow(position.added) };
  });
  return { ...request, ...own, resume: { ...resume, positions } };
}
