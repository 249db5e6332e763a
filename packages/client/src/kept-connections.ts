import type { Agent } from 'node:http';
import type { Duplex } from 'node:stream';

const maxConnections = 4;

/**
 * How long a connection may have been idle. Only a quick read notices soon that its connection is
 * dead, so all other requests need one that has just answered. A server closes an idle connection
 * after 30 s, or after 5 s without TLS.
 */
const maxIdleMs = { quickRead: 20_000, other: 2000 };

const settings = {
  keepAlive: true,
  // Node's default of 1 s would let TCP give up a stream after an outage of about 10 s.
  keepAliveMsecs: 60_000,
  maxFreeSockets: maxConnections,
  scheduling: 'lifo',
  // A resumed TLS session saves no round trip, and would skip the check of the certificate.
  maxCachedSessions: 0,
} as const;

/**
 * The TCP connections that one client keeps between its requests. An idle one does not keep the
 * process alive. Only short requests wait for their turn, so no stream can starve them.
 */
export class KeptConnections {
  readonly #agents = new Map<string, Agent>();
  /** By the wall clock, because the monotonic one stands still while a laptop sleeps. */
  readonly #idleSince = new WeakMap<Duplex, number>();
  readonly #waiting = new Set<() => void>();
  #running = 0;

  /** Returns the agent for a request that is made in the same tick. */
  agentFor(protocol: 'http' | 'https', isQuickRead: boolean): Agent {
    const agent = this.#agents.get(protocol) ?? this.#createAgent(protocol);
    const limitMs = isQuickRead ? maxIdleMs.quickRead : maxIdleMs.other;
    for (const sockets of Object.values(agent.freeSockets)) {
      // The agent takes the last socket that is not destroyed.
      for (const socket of sockets?.toReversed() ?? []) {
        const idleMs = Math.abs(Date.now() - (this.#idleSince.get(socket) ?? 0));
        if (idleMs <= limitMs && socket.readable && socket.writable) break;
        socket.destroy();
      }
    }
    return agent;
  }

  /** After one connection has failed, the idle ones are probably dead too. */
  closeIdle(): void {
    for (const { freeSockets } of this.#agents.values())
      for (const socket of Object.values(freeSockets).flat()) socket?.destroy();
  }

  /** Lets all waiting requests begin, so that an outage costs them one timeout together. */
  startWaiting(): void {
    for (const start of this.#waiting) start();
  }

  /** Runs a short request, to the end of its response, when fewer than four others are running. */
  async inTurn<T>(run: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (this.#running < maxConnections || signal?.aborted === true) this.#running += 1;
    else await this.#wait(signal);
    try {
      return await run();
    } finally {
      this.#running -= 1;
      const [next] = this.#waiting;
      if (this.#running < maxConnections) next?.();
    }
  }

  #wait(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const start = (): void => {
        this.#waiting.delete(start);
        signal?.removeEventListener('abort', start);
        this.#running += 1;
        resolve();
      };
      this.#waiting.add(start);
      signal?.addEventListener('abort', start);
    });
  }

  #createAgent(protocol: 'http' | 'https'): Agent {
    // These modules are loaded only here, because they slow down the start of every command.
    const agent =
      protocol === 'https'
        ? new (process.getBuiltinModule('node:https').Agent)(settings)
        : new (process.getBuiltinModule('node:http').Agent)(settings);
    const keepSocketAlive = agent.keepSocketAlive.bind(agent);
    agent.keepSocketAlive = (socket) => {
      this.#idleSince.set(socket, Date.now());
      return keepSocketAlive(socket);
    };
    this.#agents.set(protocol, agent);
    return agent;
  }
}
