import type { Address } from '@muster/core/model/address';
import type { BackendServer } from '../haproxy/tables.ts';
import type { ProxyDependencies } from './proxy-state.ts';
import { tryConnection } from './reachability.ts';
import type { ConnectionProbe } from './reachability.ts';

const probeMs = 1_000;
/** A gap of 3 s in the network fails at most four probes in a row. */
const probesForRelayed = 5;
/**
 * HAProxy 3 ends a session without a response, and a browser then repeats even a POST. After this
 * many probes, keepalive has given a 502 to each request that the machine had acknowledged.
 */
const probesForDirect = 20;

/** A refusal counts as an answer, because an instance that finishes its requests may not listen. */
export const answersOverTcp: ConnectionProbe = async (server) =>
  (await tryConnection(server, probeMs)) !== 'silent';

/** Returns the servers on machines without a serving copy. The leader leaves a lost machine none. */
export function serversOfLostMachines(
  servers: readonly BackendServer[],
  addresses: Iterable<Address>,
): BackendServer[] {
  if (servers.length === 0) return [];
  const serving = [...addresses].filter(({ isUp, isFailing }) => isUp || isFailing);
  const present = new Set(serving.map(({ machine }) => machine));
  return servers.filter(({ machine }) => !present.has(machine));
}

/**
 * Ends HAProxy's sessions with a lost machine once that stays silent. A machine that has only lost
 * etcd still answers, and finishes its requests.
 */
export class LostSessionCloser {
  readonly #parts: ProxyDependencies;
  readonly #probed = new Set<string>();
  #byMachine = new Map<string, BackendServer[]>();

  constructor(parts: ProxyDependencies) {
    this.#parts = parts;
  }

  /** @param servers - those of lost machines that are in no table, and may still have sessions */
  look(servers: readonly BackendServer[], signal: AbortSignal): void {
    this.#byMachine = Map.groupBy(servers, ({ machine }) => machine);
    for (const machine of this.#byMachine.keys()) {
      if (this.#probed.has(machine)) continue;
      this.#probed.add(machine);
      this.#endIfSilent(machine, signal)
        .catch((err: unknown) => this.#parts.log.warn({ err, machine }, 'cannot end requests'))
        .finally(() => this.#probed.delete(machine));
    }
  }

  async #endIfSilent(machine: string, signal: AbortSignal): Promise<void> {
    const { answers, clock, host, log } = this.#parts;
    for (let failures = 1; failures <= probesForDirect; failures++) {
      const [server] = this.#byMachine.get(machine) ?? [];
      if (server === undefined || answers === undefined) return;
      const [hasAnswered] = await Promise.all([answers(server), clock.sleep(probeMs, signal)]);
      if (hasAnswered || signal.aborted) return;
      if (failures !== probesForRelayed && failures !== probesForDirect) continue;
      const servers = this.#byMachine.get(machine) ?? [];
      if (await host.endSessions?.({ servers, includesDirect: failures === probesForDirect }))
        log.info({ machine }, 'ended the requests to a lost machine');
    }
  }
}
