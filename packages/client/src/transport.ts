import { request as httpRequest } from 'node:http';
import type { Agent, ClientRequest, IncomingMessage, RequestOptions } from 'node:http';
import { isUnsupportedVersion, previousRelease } from '@muster/core/model/releases';
import { manualPage } from '@muster/core/runtime/manual';
import { ApiError } from './api-error.ts';
import { parseEndpoints, unreachableError, UnreachableError } from './endpoint.ts';
import type { ClientTls, Endpoint, ConnectionTarget } from './endpoint.ts';
import { KeptConnections } from './kept-connections.ts';
import { isPlainAsciiRequest, responseTimeoutError, unixSocketHttpGet } from './socket-get.ts';
import { DialerHttpAgent } from './stream-agent.ts';
import type { Dialer } from './stream-agent.ts';

export interface ApiClientOptions extends ConnectionTarget {
  /**
   * The recorded author of the changes. The name in a client certificate takes precedence.
   */
  readonly user?: string;
  /** Limits an admin to the rights of a deployer of this project. */
  readonly asDeployer?: string;
  /** Refuses to write to a musterd that is older than the previous release. */
  readonly checksVersion?: boolean;
  readonly fallback?: Fallback;
  /** A request fails when the server sends nothing for this long. */
  readonly timeoutMs?: number;
  /** Called for each response with one line: method, path, status and duration. */
  readonly trace?: (text: string) => void;
  /** Opens the connections, for example through ssh. If absent, they are direct. */
  readonly dialer?: Dialer;
  /** Set if the caller is a machine. Requests for bundles then use only the callee's own disk. */
  readonly isPeer?: boolean;
  /** An agent with keep-alive connections, for the calls that set `usesPool`. */
  readonly pool?: Agent;
  /** Reuses TCP connections, for a client that makes several requests over a slow link. */
  readonly keepsConnections?: boolean;
}

/** Where requests currently go. `sendRequest` updates it, so that a client keeps a working endpoint. */
interface Destination {
  readonly endpoint: Endpoint;
  /** These are tried in turn if `endpoint` cannot be reached, or is refused by its cluster. */
  readonly others: readonly Endpoint[];
  /** The settings for https. Null means Node's default CAs and no client certificate. */
  readonly tls: ClientTls | null;
  readonly onServers: ConnectionTarget['onServers'];
  readonly remedy: ConnectionTarget['remedy'];
}

/**
 * Returns where to retry a request that a unix socket refused with 403, or null for no retry.
 * @param cluster - the fingerprint of the CA of the socket's cluster
 */
type Fallback = (cluster: string) => ConnectionTarget | null;

export interface TransportOptions extends Destination {
  readonly pool?: Agent | undefined;
  readonly fallback: Fallback | undefined;
  /** The value of the header `Muster-User`, or null to omit the header. */
  readonly user: string | null;
  /** Set if the caller has limited itself to a deployer's rights with `--as-deployer`. */
  readonly asDeployer: string | undefined;
  /** The endpoints whose musterd may get writes. Null if the client does not check that. */
  readonly confirmedEndpoints: Set<string> | null;
  /** If not null, it is called with one log line for each response. */
  readonly trace: ((text: string) => void) | null;
  /** Opens and reuses the connections of a dialer. */
  readonly agent: DialerHttpAgent | null;
  /** Reuses direct TCP connections. If both are null, each request opens a socket of its own. */
  readonly kept: KeptConnections | null;
}

export interface HttpRequestSpec {
  readonly method: string;
  /** The path from `/v1` on, with the query. */
  readonly path: string;
  /** The request body, if any. It is sent as JSON. */
  readonly body?: unknown;
  /** A binary body, sent instead of `body`. It is read only once a server accepts the request. */
  readonly upload?: UploadChunks;
  /** The protocol to upgrade to. After status 101, the response's socket speaks it. */
  readonly upgrade?: string;
  /** The request fails when the server sends nothing for this long. Null means no timeout. */
  readonly silenceMs: number | null;
  /** If set, it replaces `silenceMs` until the response begins. */
  readonly responseMs?: number;
  /** The timeout until the response begins, including the time to connect. */
  readonly deadlineMs?: number;
  /** Uses a connection of the pool. Only for reads, because the request may be sent twice. */
  readonly usesPool?: boolean;
  /** Set for a POST that changes nothing. Like a GET, it may then be sent twice. */
  readonly isReadOnly?: boolean;
  /** Set if the server answers without waiting for anything. */
  readonly isShort?: boolean;
  /** The header `Accept-Encoding`. The caller has to decode the body, or to pass it on. */
  readonly acceptEncoding?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** @throws {BadEndpointError} */
export function createTransport(options: ApiClientOptions): TransportOptions {
  const { user = null, trace = null, fallback, dialer, asDeployer, pool } = options;
  const confirmedEndpoints = options.checksVersion === true ? new Set<string>() : null;
  const caller = { user, asDeployer, confirmedEndpoints };
  const connections = { pool, agent: null, kept: null };
  const direct = { ...destinationOf(options), ...caller, ...connections, trace, fallback };
  if (dialer === undefined)
    return options.keepsConnections === true ? { ...direct, kept: new KeptConnections() } : direct;
  const endpoint = { ...direct.endpoint, shown: `${direct.endpoint.shown} ${dialer.via}` };
  const agent = createAgent(dialer, endpoint, direct.tls);
  // A dialer does not tell whether a request was sent, so only the first endpoint is used.
  return { ...direct, endpoint, others: [], fallback: undefined, remedy: undefined, agent };
}

/** Creates an agent that opens its connections to the endpoint with the dialer. */
function createAgent({ dial }: Dialer, endpoint: Endpoint, tls: ClientTls | null): DialerHttpAgent {
  return new DialerHttpAgent(
    () => dial(endpoint),
    (socket) => {
      if (endpoint.type !== 'https') return socket;
      const { connect } = process.getBuiltinModule('node:tls');
      const { host } = endpoint;
      // TLS allows no IP address as server name (SNI). Node still checks the certificate for it.
      const isAddress = process.getBuiltinModule('node:net').isIP(host) !== 0;
      return connect({ socket, host, ...(isAddress ? {} : { servername: host }), ...tls });
    },
  );
}

/** @throws {BadEndpointError} */
function destinationOf({ endpoint: list, tls, onServers, remedy }: ConnectionTarget): Destination {
  const [endpoint, ...others] = parseEndpoints(list);
  return { endpoint, others, tls: tls ?? null, onServers, remedy };
}

/** The connect timeout for one endpoint, while there are others left to try. */
const connectMs = 2000;
const lastConnectMs = 10_000;

/** A unix socket connects at no cost, so its connections are not kept. */
export function keptConnectionsOf({ kept, endpoint }: TransportOptions): KeptConnections | null {
  return endpoint.type === 'unix' ? null : kept;
}

/** An upload of this size takes less time than the round trip for `100 Continue`. */
export const smallUploadBytes = 64 * 1024;

/** No connection was made, so nothing of the request was sent. */
class NotSentError extends UnreachableError {}

/**
 * Sends a request, and resolves when the response begins. A write is never carried out twice. A
 * read is sent again if its kept connection turns out to be dead.
 */
export async function sendRequest(
  options: TransportOptions,
  call: HttpRequestSpec,
): Promise<IncomingMessage> {
  const { endpoint, fallback, onServers } = options;
  const response = await sendToFirst(options, call);
  const { 'muster-servers': servers, 'muster-cluster': cluster } = response.headers;
  if (typeof servers === 'string' && servers !== '') {
    const rank = (url: string): number => (url === options.endpoint.shown ? 0 : 1);
    onServers?.(servers.split(',').sort((a, b) => rank(a) - rank(b)));
  }
  if (!switchToFallback(options, { endpoint, fallback }, response.statusCode, cluster))
    return response;
  response.destroy();
  return sendRequest(options, call);
}

/** Switches to the fallback target, if there is one, after a unix socket has responded with 403. */
function switchToFallback(
  options: TransportOptions,
  asked: Pick<TransportOptions, 'endpoint' | 'fallback'>,
  status: number | undefined,
  cluster: unknown,
): boolean {
  if (status !== 403 || asked.endpoint.type !== 'unix' || typeof cluster !== 'string') return false;
  const target = asked.fallback?.(cluster) ?? null;
  if (target !== null) Object.assign(options, destinationOf(target), { fallback: undefined });
  return target !== null;
}

/** The fast path for a GET on the local socket. Returns null if the call needs `sendRequest` instead. */
export async function getViaLocalSocket(
  options: TransportOptions,
  { method, path, silenceMs, signal }: HttpRequestSpec,
): Promise<{ readonly status: number; readonly text: string } | null> {
  const { endpoint, fallback, others, agent, trace, user } = options;
  if (endpoint.type !== 'unix' || others.length > 0 || agent !== null) return null;
  if (options.asDeployer !== undefined) return null;
  const { socketPath } = endpoint;
  const request = { socketPath, path, headers: callerHeaders(user), silenceMs };
  if (method !== 'GET' || signal !== undefined || !isPlainAsciiRequest(request)) return null;
  const begun = process.uptime();
  const { status, headers, text } = await unixSocketHttpGet(request).catch((cause: unknown) => {
    throw unreachableError(endpoint, cause);
  });
  trace?.(`GET ${path} ${status} after ${Math.round((process.uptime() - begun) * 1000)} ms`);
  confirmVersion({ ...options, endpoint }, headers.get('server'));
  return switchToFallback(options, { endpoint, fallback }, status, headers.get('muster-cluster'))
    ? null
    : { status, text };
}

async function sendToFirst(
  options: TransportOptions,
  call: HttpRequestSpec,
): Promise<IncomingMessage> {
  const { remedy } = options;
  if (options.others.length === 0 && remedy === undefined) return sendChecked(options, call, null);
  const all = [options.endpoint, ...options.others];
  const failures: string[] = [];
  let refused: Endpoint | undefined;
  const begun = process.uptime();
  const shareMs =
    remedy === undefined ? connectMs : Math.min(connectMs, lastConnectMs / all.length);
  for (const endpoint of all) {
    const spentMs = remedy === undefined ? 0 : 1000 * Math.round(process.uptime() - begun);
    const limitMs = endpoint === all.at(-1) ? Math.max(shareMs, lastConnectMs - spentMs) : shareMs;
    try {
      const response = await sendChecked({ ...options, endpoint }, call, limitMs);
      if (endpoint !== all.at(-1) && 'muster-machine-refused' in response.headers) {
        refused ??= endpoint;
        response.destroy();
        continue;
      }
      Object.assign(options, { endpoint, others: all.filter((each) => each !== endpoint) });
      return response;
    } catch (error) {
      if (!(error instanceof NotSentError) || call.signal?.aborted === true) throw error;
      options.trace?.(error.message);
      failures.push(error.message);
    }
  }
  if (refused !== undefined) return sendChecked({ ...options, endpoint: refused }, call, connectMs);
  throw new UnreachableError([...failures, ...(remedy === undefined ? [] : [remedy])].join('; '));
}

/**
 * Finds out an endpoint's version before the first write, because an unsupported musterd would store
 * options that it ignores. Each response names the version, so only a write that comes first costs
 * an extra request.
 * @throws {ApiError} `older-version`
 */
async function sendChecked(
  current: TransportOptions,
  call: HttpRequestSpec,
  limitMs: number | null,
): Promise<IncomingMessage> {
  // Another request may change the destination while this one waits.
  const options = { ...current };
  const { confirmedEndpoints, endpoint } = options;

  const isWrite = call.method !== 'GET' && call.isReadOnly !== true;
  if (isWrite && confirmedEndpoints?.has(endpoint.shown) === false) {
    const silenceMs = call.responseMs ?? call.silenceMs;
    const question = { method: 'GET', path: '/v1/version', silenceMs, signal: call.signal };
    const answer = await sendOnce(options, question, limitMs);
    await Array.fromAsync(readResponseBody(options, answer));
    const server = answer.headers['server'];
    if (!confirmVersion(options, server)) {
      const message = `${endpoint.shown} runs ${String(server)}, which is too old for this musterctl, so nothing was changed: upgrade the cluster to ${previousRelease.version} first, see ${manualPage('docs/guides/upgrade.md')}`;
      throw new ApiError(409, { error: { code: 'older-version', message } });
    }
  }

  const response = await sendOnce(options, call, limitMs);
  confirmVersion(options, response.headers['server']);
  return response;
}

/** Notes and returns whether the header `Server`, such as `musterd/0.7.0`, permits writes. */
function confirmVersion(
  { confirmedEndpoints, endpoint }: TransportOptions,
  server: string | readonly string[] | undefined,
): boolean {
  const version = /^musterd\/(.+)/.exec(String(server))?.[1];
  if (version !== undefined && isUnsupportedVersion(version)) return false;
  confirmedEndpoints?.add(endpoint.shown);
  return true;
}

function setTimeouts(request: ClientRequest, endpoint: Endpoint, call: HttpRequestSpec): void {
  const { responseMs, silenceMs, deadlineMs } = call;
  const timeOut = (ms: number): void =>
    void request.destroy(unreachableError(endpoint, responseTimeoutError(ms)));
  const timer = deadlineMs === undefined ? undefined : setTimeout(timeOut, deadlineMs, deadlineMs);
  let allowedMs = responseMs ?? silenceMs ?? 0;
  request.setTimeout(allowedMs).on('timeout', () => timeOut(allowedMs));
  request.once('close', () => clearTimeout(timer));
  request.once('response', () => {
    clearTimeout(timer);
    allowedMs = silenceMs ?? 0;
    request.setTimeout(allowedMs);
  });
}

/** Calls `then` when the request has its connection, or fails the request after `limitMs`. */
function whenConnected(request: ClientRequest, limitMs: number, then: () => void): void {
  if (request.reusedSocket) return then();
  const timer = setTimeout(() => {
    request.destroy(new Error(`no connection within ${Math.round(limitMs / 100) / 10} s`));
  }, limitMs);
  request.once('close', () => clearTimeout(timer));
  request.once('socket', (socket) => {
    socket.once(request.protocol === 'https:' ? 'secureConnect' : 'connect', () => {
      clearTimeout(timer);
      then();
    });
  });
}

function isQuickRead({ method, isShort }: HttpRequestSpec): boolean {
  return method === 'GET' && isShort === true;
}

/**
 * A server that has lost its power or its network closes no connection. So a quick read gives up a
 * kept connection as soon as it would give up a new one, and the next endpoint is tried in time.
 */
function giveUpSilentConnection(request: ClientRequest): void {
  const timer = setTimeout(() => request.destroy(new Error('no answer')), connectMs);
  for (const event of ['response', 'close']) request.once(event, () => clearTimeout(timer));
}

/** Whether a request is sent again after its kept connection has failed without a response. */
function mayRepeat(
  options: TransportOptions,
  call: HttpRequestSpec,
  { cause, isSent }: { readonly cause: unknown; readonly isSent: boolean },
): boolean {
  if (call.signal?.aborted === true) return false;
  if (call.usesPool === true) return true;
  // This error is the caller's own timeout.
  if (keptConnectionsOf(options) === null || cause instanceof UnreachableError) return false;
  // An upload that still waits for `100 Continue` has had no effect, and is unread.
  return call.method === 'GET' || call.isReadOnly === true || !isSent;
}

/** Returns the body that is sent together with the headers, if there is one. */
function immediateBody(
  options: TransportOptions,
  { body, upload }: HttpRequestSpec,
): Buffer | null {
  if (body !== undefined) return Buffer.from(JSON.stringify(body));
  if (keptConnectionsOf(options) === null || !Array.isArray(upload)) return null;
  const size = upload.reduce((sum: number, piece: Uint8Array) => sum + piece.length, 0);
  return size <= smallUploadBytes ? Buffer.concat(upload) : null;
}

/**
 * Sends one request, and resolves when the response begins.
 * @param limitMs - the connect timeout, or null if there is no other endpoint to try
 */
function sendOnce(
  options: TransportOptions,
  call: HttpRequestSpec,
  limitMs: number | null,
): Promise<IncomingMessage> {
  const traceStatus = startTrace(options, call);
  const kept = keptConnectionsOf(options);
  const body = immediateBody(options, call);
  return new Promise((resolve, reject) => {
    const request = open(options, requestOptions(options, call, body));
    const upload = body === null ? call.upload : undefined;
    let isSent = false;
    let hasResponse = false;
    let isAbandoned = false;
    const fail = (cause: unknown): void => {
      if (isAbandoned) return;
      isAbandoned = true;
      if (call.signal?.aborted !== true) kept?.closeIdle();
      // The other machine may have closed a kept connection, or have rebooted.
      if (request.reusedSocket && !hasResponse && mayRepeat(options, call, { cause, isSent }))
        return resolve(sendOnce(options, call, limitMs));
      const error = connectionError(options, cause, request.reusedSocket);
      reject(isSent ? error : new NotSentError(error.message, { cause }));
    };
    setTimeouts(request, options.endpoint, call);
    if (kept !== null && request.reusedSocket && isQuickRead(call)) giveUpSilentConnection(request);
    request.on('error', fail);
    if (call.upgrade !== undefined) {
      request.once('upgrade', (response, socket, rest) => {
        socket.setTimeout(0).unshift(rest);
        // Keystrokes must be sent without delay. The stream of a tunnel lacks this method.
        if (options.agent === null) socket.setNoDelay();
        traceStatus(101);
        resolve(response);
      });
    }
    request.on('response', (response) => {
      hasResponse = true;
      traceStatus(response.statusCode ?? 0);
      // If the server responds early, the rest of an upload is not sent.
      response.once('close', () => request.writableEnded || request.destroy());
      resolve(response);
    });
    request.once('continue', () => {
      if (upload === undefined) return;
      isSent = true;
      writeUpload(request, upload).catch((error: unknown) => {
        isAbandoned = true;
        reject(error);
        request.destroy();
      });
    });
    const end = (): void => {
      if (upload !== undefined) return;
      isSent = true;
      request.end(body ?? undefined);
    };
    if (limitMs === null) end();
    else whenConnected(request, limitMs, end);
  });
}

function startTrace({ trace }: TransportOptions, { method, path }: HttpRequestSpec) {
  const begun = trace === null ? 0 : performance.now();
  return (status: number): void =>
    trace?.(`${method} ${path} ${status} after ${Math.round(performance.now() - begun)} ms`);
}

/** Yields the body of a response. @throws {UnreachableError} when the connection breaks */
export async function* readResponseBody(
  options: TransportOptions,
  response: IncomingMessage,
): AsyncGenerator<Uint8Array> {
  try {
    for await (const piece of response) if (Buffer.isBuffer(piece)) yield piece;
  } catch (cause) {
    throw connectionError(options, cause, true);
  }
}

function connectionError(
  { endpoint, agent }: TransportOptions,
  cause: unknown,
  hasAnswered: boolean,
): UnreachableError {
  if (cause instanceof UnreachableError) return cause;
  return unreachableError(endpoint, agent?.failure ?? cause, hasAnswered);
}

function open({ endpoint, agent }: TransportOptions, options: RequestOptions): ClientRequest {
  if (agent !== null || endpoint.type !== 'https') return httpRequest(options);
  // TLS is loaded only where it is needed, because it slows down the start of every command.
  return process.getBuiltinModule('node:https').request(options);
}

function requestOptions(
  options: TransportOptions,
  call: HttpRequestSpec,
  body: Buffer | null,
): RequestOptions & { servername?: string } {
  const { endpoint, user, tls, asDeployer } = options;
  const { method, path, signal, acceptEncoding, upload, upgrade } = call;
  const type = upload === undefined ? 'application/json' : uploadHeaders['Content-Type'];
  const target =
    endpoint.type === 'unix'
      ? { socketPath: endpoint.socketPath, path }
      : { host: endpoint.host, port: endpoint.port, path: `${endpoint.base}${path}` };
  return {
    ...target,
    ...tls,
    // Otherwise Node derives a server name, which takes 2 ms at the start of musterctl.
    ...(endpoint.type === 'https' ? {} : { servername: '' }),
    method,
    agent: agentFor(options, call) ?? false,
    ...(signal === undefined ? {} : { signal }),
    headers: {
      ...callerHeaders(user),
      ...(asDeployer === undefined ? {} : { 'Muster-Deployer': asDeployer }),
      ...(acceptEncoding === undefined ? {} : { 'Accept-Encoding': acceptEncoding }),
      ...(upload === undefined || body !== null ? {} : uploadHeaders),
      ...(upgrade === undefined ? {} : { Connection: 'Upgrade', Upgrade: upgrade }),
      ...(body === null ? {} : { 'Content-Type': type, 'Content-Length': body.length }),
    },
  };
}

function agentFor({ endpoint, agent, pool, kept }: TransportOptions, call: HttpRequestSpec) {
  if (kept !== null && endpoint.type !== 'unix')
    return kept.agentFor(endpoint.type, isQuickRead(call));
  return agent?.http ?? (call.usesPool === true ? pool : undefined);
}

function callerHeaders(user: string | null): Record<string, string> {
  return { 'User-Agent': 'musterctl', ...(user === null ? {} : { 'Muster-User': user }) };
}

type UploadChunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/**
 * A failed write could hide the server's error response. So the body waits for `100 Continue`, and
 * keep-alive makes the server leave the connection open if it refuses later.
 */
const uploadHeaders = {
  'Content-Type': 'application/octet-stream',
  'Transfer-Encoding': 'chunked',
  Expect: '100-continue',
  Connection: 'keep-alive',
} as const;

/** Writes a body no faster than the server reads it, until the response begins. */
async function writeUpload(request: ClientRequest, upload: UploadChunks): Promise<void> {
  let isAnswered = false;
  let wake = (): void => undefined;
  request.once('response', () => (isAnswered = true));
  for (const event of ['drain', 'response', 'close']) request.on(event, () => wake());
  for await (const piece of upload) {
    if (isAnswered || request.destroyed) return;
    if (!request.write(piece)) await new Promise<void>((resolve) => (wake = resolve));
  }
  request.end();
}
