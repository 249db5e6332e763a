import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  linkSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import type { Stats } from 'node:fs';
import { connect, createServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import path from 'node:path';
import {
  InvalidInputError,
  messageOf,
  succeeds,
  fallbackOnErrorCodes,
} from '@muster/core/runtime/errors';
import { formatListenAddress } from './listen-address.ts';
import type { ListenAddress } from './listen-address.ts';

/** A listening socket that systemd passed to musterd, see sd_listen_fds(3). */
export interface InheritedSocket {
  readonly fd: number;
  /** From `FileDescriptorName=` of the socket unit. A socket named `read` is for readers. */
  readonly name: string;
  /** The path of a unix socket. Null for TCP, or if the path is unknown. */
  readonly path: string | null;
}

export interface SocketPermissions {
  /** File mode of a unix socket. */
  readonly socketMode: number;
  /** Group of a unix socket's file. Ignored if there is no such group, or musterd is not root. */
  readonly socketGroup: string;
}

export interface ListenerOptions {
  /** Called with each new connection. */
  readonly onConnection: (socket: Socket) => void;
  readonly onError: (error: Error) => void;
}

/** One listening socket and the connections that it has accepted, whatever their protocol. */
export class Listener {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #address: ListenAddress | null = null;
  /** The file that this listener created for a unix socket, with its `stat` from then. */
  #file: { readonly path: string; readonly made: Stats } | null = null;

  constructor({ onConnection, onError }: ListenerOptions) {
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
      this.#sockets.add(socket);
      socket.once('close', () => this.#sockets.delete(socket));
      onConnection(socket);
    });
    this.#server.on('error', (error) => {
      // `#listening` handles errors that occur before the server listens.
      if (this.#server.listening) onError(error);
    });
  }

  /**
   * The address, with the actual port if port 0 was requested. Null before the listener is open,
   * and for a unix socket whose path is unknown.
   */
  get address(): ListenAddress | null {
    return this.#address;
  }

  /**
   * Whether clients reach this listener at its address. They do not if the file of a unix socket
   * was deleted or replaced.
   */
  get isReachable(): boolean {
    if (this.#file === null) return true;
    const { path: socketPath, made } = this.#file;
    const found = statSync(socketPath, { throwIfNoEntry: false });
    const isSame = (name: 'dev' | 'ino' | 'birthtimeMs'): boolean => found?.[name] === made[name];
    return isSame('dev') && isSame('ino') && isSame('birthtimeMs');
  }

  /** @throws {InvalidInputError} when it cannot listen on the address */
  async open(address: ListenAddress, access: SocketPermissions): Promise<void> {
    if (address.type === 'unix') await this.#openUnix(address.path, access);
    else await this.#openTcp(address);
  }

  /**
   * Takes over an inherited socket. @throws {InvalidInputError} when it is not a listening socket
   */
  async adopt({ fd, name, path: socketPath }: InheritedSocket): Promise<void> {
    await this.#listening(
      (server) => server.listen({ fd }),
      `the inherited socket ${name} (descriptor ${fd})`,
    );
    const at = this.#server.address();
    if (at !== null && typeof at === 'object') {
      this.#address = { type: 'tcp', host: at.address, port: at.port };
    } else this.#address = socketPath === null ? null : { type: 'unix', path: socketPath };
  }

  /** Stops accepting connections. Open connections stay. */
  stopListening(): void {
    if (!this.#server.listening) return;
    const end = (): void => void this.#server.close();
    if (this.#file === null || this.isReachable) end();
    else keepingFile(this.#file.path, end);
  }

  /**
   * Listens on the same TCP address again after `stopListening`; does nothing for a unix socket.
   * @throws {InvalidInputError} when another process listens there by now
   */
  async reopen(): Promise<void> {
    if (this.#address?.type === 'tcp') await this.#openTcp(this.#address);
  }

  endConnections(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /**
   * Closes the listener, and resolves when its last connection is closed. Connections without
   * unsent data are cut after `graceMs`. The others have ten times as long, because a truncated
   * response is of no use.
   */
  async close(graceMs = 0): Promise<void> {
    this.stopListening();
    const ended = new Promise<void>((resolve) => void this.#server.close(() => resolve()));
    const timers = [
      setTimeout(() => {
        for (const socket of this.#sockets) if (socket.writableLength === 0) socket.destroy();
      }, graceMs),
      setTimeout(() => this.endConnections(), 10 * graceMs),
    ];
    await ended;
    for (const timer of timers) clearTimeout(timer);
  }

  async #openUnix(
    socketPath: string,
    { socketMode, socketGroup }: SocketPermissions,
  ): Promise<void> {
    await removeStaleSocket(socketPath);
    await this.#listening((server) => listenPrivately(server, socketPath), `unix:${socketPath}`);
    this.#address = { type: 'unix', path: socketPath };
    this.#file = { path: socketPath, made: statSync(socketPath) };
    const gid = findUnixGroupId(socketGroup);
    if (gid !== null && process.getuid?.() === 0) chownSync(socketPath, 0, gid);
    chmodSync(socketPath, socketMode);
  }

  async #openTcp(address: { type: 'tcp'; host: string; port: number }): Promise<void> {
    const { host, port } = address;
    await this.#listening((server) => server.listen(port, host), formatListenAddress(address));
    const at = this.#server.address();
    const realPort = typeof at === 'object' && at !== null ? at.port : port;
    this.#address = { type: 'tcp', host, port: realPort };
  }

  async #listening(listen: (server: Server) => void, shown: string): Promise<void> {
    try {
      // Node reports the result in a later tick, so the listener can be added afterwards.
      listen(this.#server);
      await once(this.#server, 'listening');
    } catch (cause) {
      throw new InvalidInputError(`cannot listen on ${shown}: ${messageOf(cause)}`, { cause });
    }
  }
}

/**
 * Creates the socket with mode 0600, so that no client connects before its final mode is set. This
 * works because Node binds the path before `listen()` returns.
 */
function listenPrivately(server: Server, socketPath: string): void {
  const umask = process.umask(0o177);
  server.listen(socketPath);
  process.umask(umask);
}

/**
 * Calls `close` but keeps the file at `socketPath`, which belongs to another process by now. Node
 * deletes the file at this path when it closes a unix socket.
 */
function keepingFile(socketPath: string, close: () => void): void {
  const kept = `${socketPath}.kept-${process.pid}`;
  // Linking fails if there is no file at this path, or the link cannot be created.
  if (!succeeds(() => linkSync(socketPath, kept))) return close();
  close();
  renameSync(kept, socketPath);
}

/**
 * Removes a socket file on which no process listens. A crash leaves such a file behind.
 * @throws {InvalidInputError} when a process listens on it, or the file is not a socket
 */
export async function removeStaleSocket(socketPath: string): Promise<void> {
  mkdirSync(path.dirname(socketPath), { recursive: true, mode: 0o755 });
  const stat = statSync(socketPath, { throwIfNoEntry: false });
  if (stat === undefined) return;
  if (!stat.isSocket()) {
    throw new InvalidInputError(
      `cannot listen on ${socketPath}: there is a file that is no socket`,
    );
  }
  if (await isInUse(socketPath)) {
    throw new InvalidInputError(`cannot listen on ${socketPath}: another process listens there`);
  }
  rmSync(socketPath, { force: true });
}

async function isInUse(socketPath: string): Promise<boolean> {
  const socket = connect(socketPath);
  const connected = once(socket, 'connect').finally(() => socket.destroy());
  return connected.then(() => true, fallbackOnErrorCodes(['ECONNREFUSED', 'ENOENT'], false));
}

/** Returns the id of a group in /etc/group; null when there is no such group. */
export function findUnixGroupId(name: string): number | null {
  const lines = readFileSync('/etc/group', 'utf8').split('\n');
  const fields = lines.map((line) => line.split(':')).find(([group]) => group === name);
  const gid = Number(fields?.[2]);
  return Number.isInteger(gid) ? gid : null;
}
