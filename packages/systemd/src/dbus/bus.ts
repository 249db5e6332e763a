import { backoffMs } from '@muster/core/runtime/backoff';
import type { CallMetricsObserver } from '@muster/core/runtime/call-observer';
import { SystemdRefusedError, SystemdUnavailableError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { BusConnection, minCallLimitMs } from './connection.ts';
import type { BusCall, ConnectionOptions } from './connection.ts';

export interface BusOptions extends ConnectionOptions, ClockAndLog {
  /** Match rules, which are added on every new connection. */
  readonly matches?: readonly string[];
  /** Called for each new connection, after which any cached state may be stale. */
  readonly onConnected?: () => void;
  readonly onLost?: () => void;
  readonly observer?: BusObserver | undefined;
}

/** Receives events about the connection to the message bus, for metrics. It must not throw. */
export interface BusObserver {
  /** Called with the name of the D-Bus method, such as `ListUnits` or `StartUnit`. */
  readonly call: CallMetricsObserver;
  readonly connected: () => void;
  /** Called when the connection is lost, and after each failed attempt to connect. */
  readonly lost: (reason: unknown) => void;
}

const busName = 'org.freedesktop.DBus';
const addMatch = {
  destination: busName,
  path: '/org/freedesktop/DBus',
  interface: busName,
  member: 'AddMatch',
  signature: 's',
};
const minPauseMs = 100;
const maxPauseMs = 5_000;
const maxCallLimitMs = 60_000;
/** A raised timeout falls back when no call has been slow for this long. */
const calmMs = 60_000;

/**
 * A D-Bus client that reconnects with backoff when the connection is lost. It never retries a call:
 * if the connection breaks, the call fails, and may or may not have been carried out.
 *
 * The timeout of calls is twice the time of the slowest recent one, whether that was answered or
 * not. With a fixed timeout, every attempt would fail on a starved machine.
 */
export class ReconnectingBus {
  readonly #options: BusOptions;
  readonly #closing = new AbortController();
  #connection: Promise<BusConnection>;
  #current: BusConnection | null = null;
  readonly #done: Promise<void>;
  /** The raised timeout, and the monotonic time in ms until which it applies. */
  #raised = { limitMs: minCallLimitMs, until: -Infinity };

  constructor(options: BusOptions) {
    this.#options = options;
    this.#connection = this.#connect();
    this.#done = this.#keepConnected();
  }

  /**
   * Calls a method. It waits for a connection attempt, but fails at once between two attempts.
   * @throws {SystemdUnavailableError}
   * @throws {SystemdRefusedError}
   */
  async call(call: BusCall): Promise<readonly unknown[]> {
    const { observer, clock } = this.#options;
    const ended = observer?.call(call.member);
    const began = clock.monotonic();
    try {
      const connection = this.#current ?? (await this.#connection);
      const answer = await connection.call(call);
      ended?.('ok');
      return answer;
    } catch (error) {
      ended?.(error instanceof SystemdRefusedError ? 'refused' : 'unanswered');
      throw error;
    } finally {
      this.#adaptCallLimit(began, clock.monotonic());
    }
  }

  #callLimitMs(): number {
    const { limitMs, until } = this.#raised;
    return this.#options.clock.monotonic() < until ? limitMs : minCallLimitMs;
  }

  #adaptCallLimit(began: number, now: number): void {
    const neededMs = 2000 * Math.round((now - began) / 1000);
    if (neededMs <= minCallLimitMs) return;
    const limitMs = Math.min(maxCallLimitMs, Math.max(neededMs, this.#callLimitMs()));
    this.#raised = { limitMs, until: now + calmMs };
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#current?.close();
    await this.#done;
  }

  async #connect(): Promise<BusConnection> {
    const { matches = [] } = this.#options;
    const connection = openConnection({ ...this.#options, callLimitMs: () => this.#callLimitMs() });
    const giveUp = (): void => connection.close();
    this.#closing.signal.addEventListener('abort', giveUp);
    try {
      await connection.ready();
      await Promise.all(matches.map((rule) => connection.call({ ...addMatch, body: [rule] })));
      return connection;
    } catch (error) {
      connection.close();
      throw error;
    } finally {
      this.#closing.signal.removeEventListener('abort', giveUp);
    }
  }

  async #keepConnected(): Promise<void> {
    const { clock, log, observer } = this.#options;
    const { signal } = this.#closing;
    let failures = 0;
    while (!signal.aborted) {
      try {
        const connection = await this.#connection;
        failures = 0;
        await this.#use(connection);
      } catch (error) {
        if (signal.aborted) return;
        observer?.lost(error);
        log.debug({ err: error, failures }, 'the message bus cannot be reached');
      }
      failures += 1;
      await clock.sleep(backoffMs(failures, minPauseMs, maxPauseMs), signal);
      if (!signal.aborted) this.#connection = this.#connect();
    }
  }

  /** Uses the connection and resolves when it is dead. */
  async #use(connection: BusConnection): Promise<void> {
    const { log, onConnected, onLost, observer } = this.#options;
    this.#current = connection;
    observer?.connected();
    if (this.#closing.signal.aborted) connection.close();
    else onConnected?.();
    const reason = await connection.down;
    this.#current = null;
    if (this.#closing.signal.aborted) return;
    observer?.lost(reason);
    // Calls fail with this reason until the next attempt begins.
    this.#connection = Promise.reject(reason);
    this.#connection.catch(() => undefined);
    log.debug({ err: reason }, 'the connection to the message bus was lost');
    onLost?.();
  }
}

function openConnection(options: ConnectionOptions): BusConnection {
  try {
    return new BusConnection(options);
  } catch (cause) {
    throw new SystemdUnavailableError(`the message bus address ${options.address} cannot be used`, {
      cause,
    });
  }
}
