import { constants } from 'node:crypto';
import { createServer as createHttpServer } from 'node:http';
import type {
  IncomingMessage,
  RequestListener,
  Server as HttpServer,
  ServerOptions,
  ServerResponse,
} from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { Server as HttpsServer } from 'node:https';
import type { Socket } from 'node:net';
import { createSecureContext } from 'node:tls';
import { peerKeepAliveMs } from '@muster/control/common/peers';
import type { TlsMaterial } from '@muster/control/common/peers';
import { Mutex } from '@muster/core/runtime/concurrency';
import { InvalidInputError, messageOf } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import { markReadOnlySocket } from '../http/caller.ts';
import { handleMalformedRequests } from '../http/malformed-requests.ts';
import { handleHttpUpgrades, httpUpgradeOptions } from '../http/upgrade.ts';
import {
  formatListenAddress,
  listenAddressCovers,
  listenAddressesCollide,
  parseListenAddress,
} from './listen-address.ts';
import type { ListenAddress } from './listen-address.ts';
import { findUnixGroupId, Listener, removeStaleSocket } from './listener.ts';
import type { InheritedSocket, SocketPermissions } from './listener.ts';
import { echoProbeOrServe } from './packet-echo.ts';

export interface ListenOptions extends SocketPermissions {
  /** For TCP, where clients must present a certificate of this CA. Null means no TLS. */
  readonly tls: TlsMaterial | null;
  /** Allows TCP without TLS. Every client that reaches the port is then root on all machines. */
  readonly insecure: boolean;
  /**
   * Sockets that systemd has opened for musterd. The API listens on them in addition to the
   * addresses, or instead of an address that one of them covers.
   */
  readonly inherited: readonly InheritedSocket[];
  /** A further unix socket, whose clients are readers. It is opened only if its group exists. */
  readonly readSocket?: { readonly path: string; readonly group: string };
}

export interface ListenerSetOptions {
  readonly handle: RequestListener;
  readonly log: Log;
  /** If true, TLS accepts clients without a valid certificate, and `handle` must refuse them. */
  readonly admitsStrangers?: boolean;
  /** Timeouts for slow requests, for tests. The defaults are Node's. */
  readonly timeouts?: Pick<
    ServerOptions,
    'headersTimeout' | 'requestTimeout' | 'connectionsCheckingInterval'
  >;
}

/** The key is the address as it was requested, `fd:3` for an inherited socket, or `read`. */
type Listeners = Map<string, Listener>;

/** Without renegotiation a connection keeps the certificate that was checked at its start. */
const protocol = {
  minVersion: 'TLSv1.2',
  secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
} as const;

/** How long `close` waits for requests that are in progress. */
const graceMs = 1000;

/**
 * All sockets that the API listens on. Unix sockets serve HTTP. TCP serves HTTPS, or HTTP where
 * `insecure` allows it.
 *
 * There is one HTTP server and one HTTPS server for all of them. These two do not listen
 * themselves, they get the connections that a `Listener` accepts. So a listener can change its
 * protocol or its certificates without closing.
 */
export class ListenerSet {
  readonly #options: ListenerSetOptions;
  readonly #httpServer: HttpServer;
  #httpsServer: HttpsServer | null = null;
  /** Listeners whose TCP connections use TLS. */
  readonly #tlsListeners = new WeakSet<Listener>();
  #listeners: Listeners = new Map();
  /** Responses that are not complete yet. */
  readonly #openResponses = new Set<ServerResponse>();
  /** Connections that have not sent a request yet. */
  readonly #newConnections = new Set<Socket>();
  #isClosed = false;
  readonly #changes = new Mutex();

  constructor(options: ListenerSetOptions) {
    this.#options = options;
    const server = createHttpServer({ ...options.timeouts, ...httpUpgradeOptions }, this.#handle);
    this.#httpServer = prepareServer(server, this.#handle).on('connection', this.#noteConnection);
  }

  /**
   * Makes the API listen on exactly these addresses, with these certificates. If that fails,
   * nothing changes. Listeners that existed before keep their connections; open TLS connections
   * keep their old certificate. When TCP changes between HTTP and HTTPS, its open connections are
   * closed. A unix socket whose file was deleted is created again.
   * @param addresses - `unix:/path` or `tcp:host:port` (port 0: any free port)
   * @returns the addresses in use; inherited sockets and the one for readers come last
   * @throws {InvalidInputError} saying which address or certificate cannot be used and why
   */
  set(addresses: readonly string[], options: ListenOptions): Promise<readonly string[]> {
    const wanted = addresses.map(parseListenAddress);
    return this.#changes.run(() => this.#set(wanted, options));
  }

  /**
   * Closes all listeners and connections. Requests that have arrived, or arrive on a connection
   * that is already open, get their response if it begins within `graceMs`. Responses that are only
   * partly written, such as streams, are cut at once, so that no client takes them for complete.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#changes.idle();
    const listeners = [...this.#listeners.values()];
    this.#listeners = new Map();
    for (const res of this.#openResponses) {
      if (res.headersSent && !res.writableEnded) res.destroy();
      else endConnectionAfter(res);
    }
    const closed = Promise.all(listeners.map((listener) => listener.close(graceMs)));
    // For Node a connection is idle before its first request, and once the end of a response is
    // written, even if it is not sent yet. `close()` on the servers would cut both.
    await Promise.all([...this.#newConnections].map(untilClosed));
    const sent = [...this.#openResponses].filter(({ writableEnded }) => writableEnded);
    await Promise.all(sent.map(untilClosed));
    // This closes the idle connections and stops the timers of the two servers.
    this.#httpServer.close();
    this.#httpsServer?.close();
    await closed;
  }

  #noteConnection = (socket: Socket): void => {
    this.#newConnections.add(socket);
    socket.once('close', () => this.#newConnections.delete(socket));
  };

  #handle = (req: IncomingMessage, res: ServerResponse): void => {
    this.#newConnections.delete(req.socket);
    this.#openResponses.add(res);
    res.once('close', () => this.#openResponses.delete(res));
    if (this.#isClosed) endConnectionAfter(res);
    this.#options.handle(req, res);
  };

  async #set(wanted: readonly ListenAddress[], options: ListenOptions): Promise<readonly string[]> {
    if (this.#isClosed) throw new InvalidInputError('the API is closed');
    const { tls } = options;
    if (tls !== null) this.#prepare(tls);
    const change = new Change(this.#listeners, options, (isForReaders) =>
      this.#createListener(tls !== null, isForReaders),
    );
    try {
      await change.inherit();
      await change.open(wanted);
      await change.openReadSocket();
    } catch (error) {
      await change.undo(this.#options.log);
      throw error;
    }
    const { listeners } = change;
    const removed = [...this.#listeners]
      .filter(([key]) => !listeners.has(key))
      .map(([, listener]) => listener);
    this.#listeners = listeners;
    if (tls !== null) this.#httpsServer?.setSecureContext({ ...tls, ...protocol });
    for (const listener of listeners.values()) this.#secureTcp(listener, tls !== null);
    await Promise.all(removed.map((listener) => listener.close()));
    return [...listeners.values()].map(addressOf);
  }

  /** Checks the certificates before anything is changed. @throws {InvalidInputError} */
  #prepare(tls: TlsMaterial): void {
    const rejectUnauthorized = this.#options.admitsStrangers !== true;
    const demands = { requestCert: true, rejectUnauthorized, ...protocol };
    try {
      createSecureContext({ ...tls, ...protocol });
      const timeouts = { keepAliveTimeout: peerKeepAliveMs, ...this.#options.timeouts };
      const settings = { ...timeouts, ...httpUpgradeOptions, ...tls, ...demands };
      this.#httpsServer ??= prepareServer(
        createHttpsServer(settings, this.#handle).on('secureConnection', this.#noteConnection),
        this.#handle,
      );
    } catch (cause) {
      throw new InvalidInputError(`the certificates cannot be used: ${messageOf(cause)}`, {
        cause,
      });
    }
  }

  #createListener(isSecure: boolean, isForReaders: boolean): Listener {
    const listener = new Listener({
      onConnection: (socket) => {
        if (isForReaders) markReadOnlySocket(socket);
        if (listener.address?.type !== 'tcp') this.#accept(listener, socket);
        else echoProbeOrServe(socket, () => this.#accept(listener, socket));
      },
      onError: (err) => this.#options.log.error({ err, listener: addressOf(listener) }, 'listener'),
    });
    if (isSecure) this.#tlsListeners.add(listener);
    return listener;
  }

  #accept(listener: Listener, socket: Socket): void {
    if (listener.address?.type !== 'tcp' || !this.#tlsListeners.has(listener)) {
      this.#httpServer.emit('connection', socket);
      return;
    }
    // TLS signals the end of the client's data itself, so TCP need not stay half-open.
    socket.allowHalfOpen = false;
    this.#httpsServer?.emit('connection', socket);
  }

  #secureTcp(listener: Listener, isSecure: boolean): void {
    if (listener.address?.type !== 'tcp' || this.#tlsListeners.has(listener) === isSecure) return;
    if (isSecure) this.#tlsListeners.add(listener);
    else this.#tlsListeners.delete(listener);
    listener.endConnections();
  }
}

/** A change of the listeners in progress. `undo` restores the old ones after a failure. */
class Change {
  /** The listeners after the change. Inherited sockets come last. */
  readonly listeners: Listeners = new Map();
  readonly #before: Listeners;
  readonly #options: ListenOptions;
  readonly #createListener: (isForReaders: boolean) => Listener;
  readonly #inherited: Listeners = new Map();
  readonly #created: Listener[] = [];
  readonly #stopped = new Set<Listener>();

  constructor(
    before: Listeners,
    options: ListenOptions,
    createListener: (isForReaders: boolean) => Listener,
  ) {
    this.#before = before;
    this.#options = options;
    this.#createListener = createListener;
  }

  async inherit(): Promise<void> {
    for (const socket of this.#options.inherited) {
      const key = `fd:${socket.fd}`;
      let listener = this.#before.get(key);
      if (listener === undefined) {
        listener = this.#create(
          socket.name === 'read' || socket.path === this.#options.readSocket?.path,
        );
        await listener.adopt(socket);
      }
      if (listener.address !== null)
        this.#refusePlainTcp(listener.address, `, the inherited ${socket.name},`);
      this.#inherited.set(key, listener);
    }
  }

  async open(wanted: readonly ListenAddress[]): Promise<void> {
    const keys = new Set(wanted.map(formatListenAddress));
    for (const address of wanted) {
      const key = formatListenAddress(address);
      this.#refusePlainTcp(address, '');
      if (this.listeners.has(key) || this.#isInherited(address)) continue;
      const kept = this.#before.get(key);
      if (kept?.isReachable === false) await this.#discard(kept);
      this.listeners.set(key, kept?.isReachable ? kept : await this.#openAt(address, keys));
    }
    for (const [key, listener] of this.#inherited) this.listeners.set(key, listener);
  }

  async openReadSocket(): Promise<void> {
    const { readSocket, socketMode } = this.#options;
    if (readSocket === undefined || findUnixGroupId(readSocket.group) === null) return;
    const address = { type: 'unix', path: readSocket.path } as const;
    if (this.#isInherited(address) || this.listeners.has(formatListenAddress(address))) return;
    let listener = this.#before.get('read');
    if (listener?.isReachable !== true) {
      if (listener !== undefined) await this.#discard(listener);
      listener = this.#create(true);
      await listener.open(address, { socketMode, socketGroup: readSocket.group });
    }
    this.listeners.set('read', listener);
  }

  async undo(log: Log): Promise<void> {
    await Promise.all(this.#created.map((listener) => listener.close()));
    for (const listener of this.#stopped) {
      await listener.reopen().catch((err: unknown) => {
        log.error({ err, listener: addressOf(listener) }, 'a listener could not be opened again');
      });
    }
  }

  async #openAt(address: ListenAddress, keys: ReadonlySet<string>): Promise<Listener> {
    // A listener that this change removes can block the new address, as `tcp:0.0.0.0:80` blocks
    // `tcp:127.0.0.1:80`. It has to stop listening first.
    for (const [key, listener] of this.#before) {
      if (keys.has(key) || listener.address === null) continue;
      if (!listenAddressesCollide(listener.address, address)) continue;
      listener.stopListening();
      this.#stopped.add(listener);
    }
    const listener = this.#create();
    await listener.open(address, this.#options);
    return listener;
  }

  /**
   * Closes a unix socket whose file was deleted or replaced, so that it can be created again.
   * @throws {InvalidInputError} when another process listens on that path by now
   */
  async #discard(listener: Listener): Promise<void> {
    if (listener.address?.type === 'unix') await removeStaleSocket(listener.address.path);
    listener.stopListening();
  }

  #create(isForReaders = false): Listener {
    const listener = this.#createListener(isForReaders);
    this.#created.push(listener);
    return listener;
  }

  #isInherited(address: ListenAddress): boolean {
    return [...this.#inherited.values()].some(
      (listener) => listener.address !== null && listenAddressCovers(listener.address, address),
    );
  }

  #refusePlainTcp(address: ListenAddress, which: string): void {
    const { tls, insecure } = this.#options;
    if (address.type !== 'tcp' || tls !== null || insecure) return;
    throw new InvalidInputError(
      `${formatListenAddress(address)}${which} needs tls (ca, cert and key), or insecure: true to let everybody in who reaches it`,
    );
  }
}

/**
 * Prepares a server that does not listen itself. The event `listening` makes Node start its
 * timeouts for slow requests. `httpAllowHalfOpen`, which Node does not document, is for clients
 * that close their side after the request, as `nc -N` does: they still get a response.
 */
function prepareServer<T extends HttpServer | HttpsServer>(server: T, handle: RequestListener): T {
  server.emit('listening');
  handleMalformedRequests(server, handle);
  handleHttpUpgrades(server, handle);
  return Object.assign(server, { httpAllowHalfOpen: true });
}

/** Closes the connection after this response, because the server takes no more requests. */
function endConnectionAfter(res: ServerResponse): void {
  const { socket } = res;
  if (res.headersSent) res.once('finish', () => socket?.end(() => socket.destroy()));
  else res.setHeader('Connection', 'close');
}

function untilClosed(stream: Socket | ServerResponse): Promise<unknown> {
  return new Promise((done) => stream.once('close', done));
}

function addressOf(listener: Listener): string {
  return listener.address === null ? 'unix:?' : formatListenAddress(listener.address);
}
