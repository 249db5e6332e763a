import { Agent } from 'node:http';
import type { Duplex } from 'node:stream';
import { Mutex } from '@muster/core/runtime/concurrency';
import type { Endpoint } from './endpoint.ts';

/** The methods that node:http calls on a connection, which need not be a socket. */
interface Connection extends Duplex {
  /** Makes the stream emit `timeout` after this time without data. 0 disables that. */
  readonly setTimeout: (ms: number) => unknown;
  /** Called when an idle connection is used again. */
  readonly ref: () => unknown;
}

/** Connects to an endpoint by other means than a local socket, for example through ssh. */
export interface Dialer {
  /** Describes the route in messages, for example `through admin@bastion`. */
  readonly via: string;
  /**
   * Returns a stream to the endpoint's unix socket, or to its host and port. The agent adds TLS.
   * The stream need not be connected yet. If connecting fails, it emits the reason as its error.
   */
  readonly dial: (endpoint: Endpoint) => Connection;
}

/** Must be less than 5 s, when the server closes an idle connection. */
const idleMs = 3000;

/**
 * An HTTP agent for connections that take long to open, as through ssh. It keeps each connection
 * for the next request, and `inTurn` runs short requests one after the other. So a command needs a
 * single connection, and one more for each stream that it reads at the same time.
 */
export class DialerHttpAgent {
  /** The agent for node:http. This class wraps it, so that this file need not load that module. */
  readonly http = new Agent({ keepAlive: true });
  readonly #idle = new Map<Duplex, NodeJS.Timeout>();
  #failure: Error | null = null;
  readonly #turns = new Mutex();

  /** @param secure - adds TLS to a stream, or returns the stream itself */
  constructor(dial: () => Connection, secure: (stream: Connection) => Connection) {
    const reuseSocket = this.http.reuseSocket.bind(this.http);
    this.http.createConnection = () => {
      const bytes = dial();
      this.#failure = null;
      bytes.on('error', (error) => (this.#failure = error));
      const stream = secure(bytes);
      stream.once('close', () => this.#endIdle(stream));
      return stream;
    };
    // Replaces Node's own method, which calls methods of net.Socket that other streams lack.
    this.http.keepSocketAlive = (stream) => {
      this.#idle.set(stream, setTimeout(() => stream.destroy(), idleMs).unref());
      return true;
    };
    this.http.reuseSocket = (stream, request) => {
      this.#endIdle(stream);
      // This removes the listeners of an idle connection, which would close it.
      reuseSocket(stream, request);
    };
  }

  /**
   * The error that broke the newest connection, or null if it is intact. The error from node:http
   * does not say why the connection broke.
   */
  get failure(): Error | null {
    return this.#failure;
  }

  /** Waits until earlier requests are complete, then runs this one to the end of its response. */
  inTurn<T>(run: () => Promise<T>): Promise<T> {
    return this.#turns.run(run);
  }

  #endIdle(stream: Duplex): void {
    clearTimeout(this.#idle.get(stream));
    this.#idle.delete(stream);
  }
}
