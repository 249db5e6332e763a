import { isReleased, keptCopiesOf } from '@muster/core/recovery';
import type { KeptFilesBody, ReleasedBody } from '@muster/protocol';
import { acceptRequest, releaseRequest } from '@muster/protocol/schemas/restore-schemas';
import { noteForAudit, noteUnits } from '../http/audit.ts';
import { writerOf } from '../http/context.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { Exchange } from '../http/exchange.ts';
import { proxyToPeer } from '../http/peers.ts';
import { readJson } from '../http/request-body.ts';
import type { HandlersOf } from '../http/router.ts';
import { snapshotHandler } from '../lists/answer-list.ts';
import { checkBody } from '../v1/check-body.ts';
import { readMachineId } from '../v1/read-request.ts';
import { acceptRestore } from './accept-restore.ts';
import type { restoreOperations } from './operations.ts';
import { refusalOf, renderRestore } from './render-restore.ts';

export function restoreHandlers(context: ApiContext): HandlersOf<typeof restoreOperations> {
  return {
    '/v1/restore': {
      GET: async (exchange) => {
        const isOpen = (await context.units.cluster()).snapshot().restore?.hold === 'held';
        const refusal = isOpen ? await refusalOf(context.servers) : null;
        await snapshotHandler(context, (snapshot) => renderRestore(snapshot, refusal))(exchange);
      },
    },
    '/v1/restore/accept': {
      POST: async (exchange) => {
        const request = checkBody(acceptRequest, await readJson(exchange));
        noteForAudit(exchange.req, { restore: request.restore, missing: request.missing.length });
        const refusal = await refusalOf(context.servers);
        sendJson(
          exchange.res,
          202,
          await acceptRestore(writerOf(exchange, context), request, refusal),
        );
      },
    },
    '/v1/kept/release': { POST: (exchange) => postRelease(exchange, context) },
    '/v1/machines/{id}/kept-files': { GET: (exchange) => getKeptFiles(exchange, context) },
    '/v1/local/kept-files': { GET: (exchange) => getOwnKeptFiles(exchange, context) },
  };
}

async function postRelease(exchange: Exchange, context: ApiContext): Promise<void> {
  const request = checkBody(releaseRequest, await readJson(exchange));
  const { units, origin } = writerOf(exchange, context);
  const snapshot = (await units.cluster()).snapshot();
  const kept = request.copies.flatMap(({ unit, machine }) =>
    keptCopiesOf(snapshot, unit).filter((copy) => copy.machine === machine),
  );
  noteUnits(exchange.req, [...new Set(kept.map(({ unit }) => unit))]);
  const due = [...new Set(kept)].filter((copy) => !isReleased(snapshot, copy));
  await units.releaseKept(due.map(({ unit, machine }) => ({ unit, machine, origin })));
  const body: ReleasedBody = { copies: kept.map(({ unit, machine }) => ({ unit, machine })) };
  sendJson(exchange.res, 202, body);
}

async function getKeptFiles(exchange: Exchange, context: ApiContext): Promise<void> {
  const machine = readMachineId(exchange.params['id'] ?? '');
  if (machine === context.self.machineId) return getOwnKeptFiles(exchange, context);
  await proxyToPeer(exchange, context, { machine, path: '/v1/local/kept-files' });
}

async function getOwnKeptFiles({ res }: Exchange, { keptFiles }: ApiContext): Promise<void> {
  const files = [...((await keptFiles?.load()) ?? [])];
  const body: KeptFilesBody = {
    files: files.map(([unit, { hash, text }]) => ({ unit, hash, text })),
  };
  sendJson(res, 200, body);
}
