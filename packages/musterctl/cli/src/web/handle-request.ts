import type { IncomingMessage, ServerResponse } from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { messageOf } from '@muster/core/runtime/errors';
import { findAllowedWebRead, parseAllowedWebWrite, asPlainObject } from './allowed-calls.ts';
import { httpError, securityHeaders } from './guards.ts';
import type { RequestGuard } from './guards.ts';
import type { LoginLinks } from './links.ts';
import type { WebAsset } from './page-files.ts';
import { setVariable, startBackup } from './project-actions.ts';
import { followProjectJournal, readAboutProject, undoProject } from './project-calls.ts';

interface Site {
  readonly client: ApiClient;
  readonly files: ReadonlyMap<string, WebAsset>;
  readonly guard: RequestGuard;
  /** Null behind a reverse proxy, which does the authentication, so that no token is needed. */
  readonly links: LoginLinks | null;
  /**
   * `canInspect` allows reading unit files and journals. musterd limits a deployer to `project`.
   * `logs` allows only journals, and musterd limits them likewise.
   */
  readonly rights: {
    readonly canWrite: boolean;
    readonly canInspect: boolean;
    readonly project?: string | undefined;
    readonly logs?: string | undefined;
  };
}

const maxBytes = { usual: 4096, variable: 256 * 1024 };

/** Handles one HTTP request from a browser. It never throws. */
export async function handleWebRequest(
  site: Site,
  req: IncomingMessage,
  res: ServerResponse,
): Promise<void> {
  for (const [name, value] of Object.entries(securityHeaders)) res.setHeader(name, value);
  try {
    await route(site, req, res);
  } catch (error) {
    if (res.headersSent) return void res.destroy();
    const { status, code } =
      error instanceof ApiError ? error : { status: 502, code: 'unreachable' };
    sendJson(res, { error: { code, message: messageOf(error) } }, status);
  }
}

async function route(site: Site, req: IncomingMessage, res: ServerResponse): Promise<void> {
  const { client, links, rights } = site;
  const [, path = '', search] = /^([^?]*)(.*)$/s.exec(req.url ?? '') ?? [];
  const call = `${req.method} ${path}`;
  await site.guard(req, path);
  const file = site.files.get(path);
  if (file !== undefined && (req.method === 'GET' || req.method === 'HEAD'))
    return sendFile(req, res, file);
  if (links !== null && call === 'POST /session')
    return sendJson(res, exchange(links, await readJson(req)));
  if (links !== null && !links.admits(req.headers.authorization)) {
    throw httpError(401, 'this browser has not opened a link of this musterctl web');
  }
  if (call === 'GET /session') return sendJson(res, rights);
  if (call === 'POST /v1/units' && rights.canWrite)
    return sendJson(res, await write(client, await readJson(req)));
  const query = new URLSearchParams(search);
  if (call === 'POST /undo' && rights.canWrite)
    return sendJson(res, await undoProject(client, query, await readJson(req)));
  if (call === 'POST /backup' && rights.canWrite)
    return sendJson(res, await startBackup(client, await readJson(req)));
  if (call === 'POST /variable' && rights.canWrite)
    return sendJson(res, await setVariable(client, query, await readJson(req, maxBytes.variable)));
  const own = req.method === 'GET' && rights.canInspect && readAboutProject(client, path, query);
  if (own) return sendJson(res, await own);
  const gone = new AbortController();
  res.once('close', () => {
    if (!res.writableFinished) gone.abort();
  });
  if (req.socket.destroyed) return;
  const mayInspect = rights.canInspect || (rights.logs !== undefined && path.endsWith('/journal'));
  if (call === 'GET /journal' && mayInspect)
    return sendText(res, followProjectJournal(client, query, gone.signal));
  const read = req.method === 'GET' ? findAllowedWebRead(path) : null;
  if (read === null || (read.isSensitive && !mayInspect)) {
    throw httpError(403, 'the page may not make this call; use musterctl');
  }
  const relayed = {
    path: `${path}?${query.toString()}`,
    isStream: read.isStream ?? false,
    acceptEncoding: req.headers['accept-encoding'],
    signal: gone.signal,
  };
  await client.relay(relayed, (answer) => passOn(answer, res));
}

function exchange(links: LoginLinks, body: unknown): { token: string } {
  const { link } = asPlainObject(body);
  const token = typeof link === 'string' ? links.exchange(link) : null;
  if (token === null) throw httpError(401, 'this link has been used, or is older than 5 minutes');
  return { token };
}

async function write(client: ApiClient, body: unknown): Promise<object> {
  const request = parseAllowedWebWrite(body);
  // The unit must exist, or musterd would create an instance, whose name can end up in a command.
  if ((await client.unit(request.name))?.name !== request.name) {
    throw httpError(403, 'this unit does not exist, and the page cannot create units');
  }
  return client.writeUnits([request]);
}

async function passOn(answer: IncomingMessage, res: ServerResponse): Promise<void> {
  const { 'content-type': type = '', 'content-encoding': encoding } = answer.headers;
  // Restrict the content type, so that a compromised machine cannot serve a script as a journal.
  const safeType = /^(?:application\/json|text\/event-stream)/.exec(type)?.[0] ?? 'text/plain';
  res.writeHead(answer.statusCode ?? 502, {
    'Content-Type': `${safeType}; charset=utf-8`,
    ...(encoding === undefined ? {} : { 'Content-Encoding': encoding }),
    // Disables nginx's buffering, which would delay events and log lines.
    'X-Accel-Buffering': 'no',
  });
  res.flushHeaders();
  await pipeline(answer, res);
}

async function sendText(res: ServerResponse, pieces: AsyncGenerator<string>): Promise<void> {
  // Wait for the first piece, so that a refusal by musterd still becomes an error response.
  const first = await pieces.next();
  res.writeHead(200, { 'Content-Type': 'text/plain; charset=utf-8', 'X-Accel-Buffering': 'no' });
  res.flushHeaders();
  res.write(first.value ?? '');
  await pipeline(pieces, res);
}

async function readJson(req: IncomingMessage, maxBodyBytes = maxBytes.usual): Promise<unknown> {
  const { 'content-type': type = '', 'content-length': length = Infinity } = req.headers;
  // Requiring JSON prevents CSRF, because a cross-site form cannot send this content type.
  if (!/^application\/json\s*(?:;|$)/i.test(type))
    throw httpError(415, 'the body must be application/json');
  if (Number(length) > maxBodyBytes)
    throw httpError(413, `the body must have a Content-Length of at most ${maxBodyBytes}`);
  try {
    return JSON.parse(await readText(req));
  } catch {
    throw httpError(400, 'the body is not JSON');
  }
}

function sendFile({ headers }: IncomingMessage, res: ServerResponse, file: WebAsset): void {
  const takesGzip = /\bgzip\s*(?:,|$)/.test(headers['accept-encoding'] ?? '');
  res.setHeader('Content-Type', `${file.type}; charset=utf-8`);
  if (takesGzip) res.setHeader('Content-Encoding', 'gzip');
  res.end(takesGzip ? file.gzipped : file.text);
}

function sendJson(res: ServerResponse, body: object, status = 200): void {
  res.writeHead(status, { 'Content-Type': 'application/json' }).end(`${JSON.stringify(body)}\n`);
}
