import { connect } from 'node:net';
import type { Clock } from '@muster/core/runtime/clock';
import { errorCodeOrText } from '@muster/core/runtime/errors';
import { backendServerName } from '../haproxy/tables.ts';
import type { BackendServer } from '../haproxy/tables.ts';

/** Returns whether this machine reaches a server. It never rejects. */
export type ConnectionProbe = (server: BackendServer) => Promise<boolean>;

interface Probe {
  /** When the next attempt is due, in boot-clock ms. Infinity while an attempt is running. */
  dueAt: number;
  failures: number;
  hasResult: boolean;
}

const connectMs = 2_000;
const healthyMs = 60_000;
const failingMs = 3_000;
const maxAtOnce = 100;

export function tryConnection(
  { ip: host, port }: BackendServer,
  timeout: number,
): Promise<'open' | 'refused' | 'silent'> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout }).unref();
    const end = (result: 'open' | 'refused' | 'silent'): void => {
      socket.destroy();
      resolve(result);
    };
    socket.on('connect', () => end('open')).on('timeout', () => end('silent'));
    socket.on('error', (error) =>
      end(errorCodeOrText(error) === 'ECONNREFUSED' ? 'refused' : 'silent'),
    );
  });
}

export const connectOverTcp: ConnectionProbe = async (server) =>
  (await tryConnection(server, connectMs)) === 'open';

/**
 * Finds the servers to which this machine cannot connect, as behind a firewall. A copy's own check
 * cannot show that, because it runs on the copy's machine. The result changes no table.
 */
export class ReachabilityProber {
  readonly #clock: Clock;
  readonly #connect: ConnectionProbe;
  readonly #onChange: () => void;
  #probes = new Map<string, Probe>();

  constructor(clock: Clock, connectTo: ConnectionProbe, onChange: () => void) {
    this.#clock = clock;
    this.#connect = connectTo;
    this.#onChange = onChange;
  }

  /** Starts due probes. Returns the servers that failed their first probe, or two in a row. */
  look(servers: readonly BackendServer[]): BackendServer[] {
    const before = this.#probes;
    const now = this.#clock.monotonic();
    let begun = 0;
    this.#probes = new Map();
    return servers.filter((server) => {
      const name = backendServerName(server);
      const probe = this.#probes.get(name) ??
        before.get(name) ?? { dueAt: now, failures: 1, hasResult: false };
      this.#probes.set(name, probe);
      if (probe.dueAt <= now && begun++ < maxAtOnce) void this.#attempt(server, probe);
      return probe.failures >= 2;
    });
  }

  /** Brings the next probe of each server forward, so that it is due in a few seconds. */
  hurry(): void {
    const latest = this.#clock.monotonic() + failingMs;
    for (const probe of this.#probes.values())
      if (probe.dueAt !== Infinity) probe.dueAt = Math.min(probe.dueAt, latest);
  }

  /** Whether the first probe of a server from the last `look` has ended. */
  hasProbed(server: BackendServer): boolean {
    return this.#probes.get(backendServerName(server))?.hasResult === true;
  }

  async #attempt(server: BackendServer, probe: Probe): Promise<void> {
    const before = probe.failures;
    probe.dueAt = Infinity;
    probe.failures = (await this.#connect(server)) ? 0 : Math.min(2, before + 1);
    probe.hasResult = true;
    probe.dueAt = this.#clock.monotonic() + ([healthyMs, 0][probe.failures] ?? failingMs);
    if (probe.failures !== before) this.#onChange();
  }
}
