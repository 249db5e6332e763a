import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';

export interface LinkSpeed {
  readonly roundTripMs: number;
  /** Bits each second, for all connections together. Up is the direction to the server. */
  readonly upBits: number;
  readonly downBits: number;
}

export const homeLink: LinkSpeed = { roundTripMs: 60, upBits: 10e6, downBits: 50e6 };
export const noLink: LinkSpeed = { roundTripMs: 0, upBits: Infinity, downBits: Infinity };

export interface LinkCounts {
  /** What TCP carries: the bytes of TLS count, and the headers of packets do not. */
  readonly bytesUp: number;
  readonly bytesDown: number;
  readonly connections: number;
  /**
   * The length of the longest chain in which the client sends, the server sends after that has
   * arrived, the client sends after that has arrived, and so on. A chain can change connections, and
   * TCP's handshake is one round trip. So parallel requests count once, and so does a streamed
   * response. A relay cannot see whether the client has waited, so each of its heartbeats counts too.
   * Without a delay, parallel requests can look sequential.
   */
  readonly roundTrips: number;
}

/** The path of a unix socket, or a TCP address. */
export type LinkAddress =
  { readonly path: string } | { readonly host: string; readonly port: number };

type Way = 'up' | 'down';

/** The relay reads this far ahead of what it can send, so that late timers cost no bandwidth. */
const readAheadMs = 20;

/** Counts round trips with a logical clock for each side, which all connections share. */
class Counter {
  readonly bytes = { up: 0, down: 0 };
  connections = 0;
  /** The number of the latest round trip that has reached the server (up) and the client (down). */
  readonly reached = { up: 0, down: 0 };

  /** @returns the function to call when the data arrives */
  send(way: Way, bytes: number): () => void {
    this.bytes[way] += bytes;
    const trip = way === 'up' ? this.reached.down + 1 : this.reached.up;
    return () => this.#arrive(way, trip);
  }

  /** @returns the function to call when the handshake is complete */
  connect(): () => void {
    this.connections += 1;
    const trip = this.reached.down + 1;
    return () => this.#arrive('down', trip);
  }

  #arrive(way: Way, trip: number): void {
    this.reached[way] = Math.max(this.reached[way], trip);
  }
}

/**
 * A TCP relay that delays, throttles and counts like the link between one computer and its servers.
 * It has no loss and no slow start. It runs in this process, so start clients asynchronously.
 */
export class SlowLink {
  readonly #speed: LinkSpeed;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  /** When each direction will have sent all that it has accepted. */
  readonly #freeAt = { up: 0, down: 0 };
  #counter = new Counter();

  constructor(speed = homeLink) {
    this.#speed = speed;
  }

  /**
   * Lets a server be reached through the link. All servers share its bandwidth and its counts.
   * @param at - where to listen; the default is a free port of 127.0.0.1
   * @returns the port, or 0 for a unix socket
   */
  async forward(to: LinkAddress, at: LinkAddress = { host: '127.0.0.1', port: 0 }) {
    const options = { allowHalfOpen: true, noDelay: true, pauseOnConnect: true };
    const server = createServer(options, (client) => void this.#accept(client, to));
    this.#servers.push(server);
    await once(server.listen(at), 'listening');
    const address = server.address();
    return typeof address === 'string' ? 0 : (address?.port ?? 0);
  }

  /** Returns the counts since the last call, and begins again at zero. */
  takeCounts(): LinkCounts {
    const { bytes, connections, reached } = this.#counter;
    this.#counter = new Counter();
    return { bytesUp: bytes.up, bytesDown: bytes.down, connections, roundTrips: reached.down };
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async #accept(client: Socket, to: LinkAddress): Promise<void> {
    this.#track(client);
    const connected = this.#counter.connect();
    await until(performance.now() + this.#speed.roundTripMs);
    if (client.destroyed) return;
    connected();

    const server = connect({ ...to, allowHalfOpen: true, noDelay: true });
    this.#track(server);
    this.#carry('up', client, server);
    this.#carry('down', server, client);
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    // An error is followed by `close`, which `#carry` passes on.
    socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket));
  }

  #carry(way: Way, from: Socket, to: Socket): void {
    const { roundTripMs, upBits, downBits } = this.#speed;
    let delivered = Promise.resolve();
    const deliver = (sentAt: number, act: () => unknown): void => {
      delivered = delivered.then(() => until(sentAt + roundTripMs / 2)).then(() => void act());
    };

    let sentAt = 0;
    const readOn = async (): Promise<void> => {
      await until(sentAt - readAheadMs);
      if (to.writableNeedDrain) to.once('drain', () => from.resume());
      else from.resume();
    };

    from.on('data', (piece: Buffer) => {
      const arrive = this.#counter.send(way, piece.length);
      const sendingMs = (piece.length * 8000) / (way === 'up' ? upBits : downBits);
      sentAt = Math.max(performance.now(), this.#freeAt[way]) + sendingMs;
      this.#freeAt[way] = sentAt;
      deliver(sentAt, () => {
        arrive();
        to.write(piece);
      });
      from.pause();
      void readOn();
    });
    from.on('end', () => deliver(performance.now(), () => to.end()));
    from.on('close', () => deliver(performance.now(), () => to.destroySoon()));
    from.resume();
  }
}

async function until(time: number): Promise<void> {
  while (performance.now() < time) await pause(time - performance.now());
}
