import { connect } from 'node:net';
import { tunnelPort } from '@muster/core/model/encryption';
import type { TunnelPeer, TunnelReport } from '@muster/core/model/encryption';
import type { Clock } from '@muster/core/runtime/clock';
import { ports } from '@muster/host/config/membership';

/** Returns whether a peer answers through the tunnel. It never rejects. */
export type TunnelProbe = (from: string, to: string) => Promise<boolean>;

/** WireGuard repeats a lost handshake after 5 s, and the peer may be later with its settings. */
const silenceMs = 15_000;
const retryMs = 500;
const healthyMs = 20_000;
/** In a large cluster, this keeps each machine at two probes a second. */
const healthyMsPerPeer = 500;
const maxReported = 50;

/**
 * Connects to a peer's API from the port that tunnel.sh routes into the tunnel in every stage.
 * A handshake or a ping would also succeed where a firewall drops the interface's connections.
 */
export const connectThroughTunnel: TunnelProbe = (localAddress, host) =>
  new Promise((resolve) => {
    const source = { localAddress, localPort: tunnelPort };
    const socket = connect({ host, port: ports.api, ...source, timeout: 2500 }).unref();
    const fail = (): void => {
      socket.destroy();
      resolve(false);
    };
    socket.on('timeout', fail).on('error', fail);
    socket.on('connect', () => {
      // An ordinary close would block this pair of ports for a minute.
      socket.resetAndDestroy();
      resolve(true);
    });
  });

interface Watch {
  readonly machine: string;
  readonly stop: AbortController;
  isReachable?: boolean;
}

/** Probes each peer in the background, so that a silent one delays no change of the tunnel. */
export class PeerProber {
  readonly #clock: Clock;
  readonly #probe: TunnelProbe;
  readonly #onChange: () => void;
  readonly #watches = new Map<string, Watch>();

  constructor(clock: Clock, probe: TunnelProbe, onChange: () => void) {
    this.#clock = clock;
    this.#probe = probe;
    this.#onChange = onChange;
  }

  /** A peer keeps its result until its key, one of the two addresses or `round` changes. */
  setPeers(from: string, peers: readonly TunnelPeer[], round: string): void {
    const wanted = new Map(peers.map((peer) => [JSON.stringify([from, peer, round]), peer]));
    for (const [key, { stop }] of this.#watches) {
      if (wanted.delete(key)) continue;
      stop.abort();
      this.#watches.delete(key);
    }
    for (const [key, { machine, address }] of wanted) {
      const watch = { machine, stop: new AbortController() };
      this.#watches.set(key, watch);
      void this.#run(watch, from, address);
    }
  }

  stop(): void {
    for (const { stop } of this.#watches.values()) stop.abort();
    this.#watches.clear();
  }

  reachesNone(): boolean {
    const watches = [...this.#watches.values()];
    return watches.length > 0 && watches.every(({ isReachable }) => isReachable === false);
  }

  results(): Pick<TunnelReport, 'hasProbed' | 'unreachable'> {
    const watches = [...this.#watches.values()];
    const silent = watches.filter(({ isReachable }) => isReachable === false);
    return {
      hasProbed: watches.every(({ isReachable }) => isReachable !== undefined) || undefined,
      unreachable: silent.slice(0, maxReported).map(({ machine }) => machine),
    };
  }

  async #run(watch: Watch, from: string, to: string): Promise<void> {
    const { signal } = watch.stop;
    while (!signal.aborted) {
      const isReachable = await this.#answers(from, to, signal);
      if (signal.aborted) return;
      const hasChanged = isReachable !== watch.isReachable;
      watch.isReachable = isReachable;
      if (hasChanged) this.#onChange();
      if (isReachable)
        await this.#clock.sleep(Math.max(healthyMs, this.#watches.size * healthyMsPerPeer), signal);
    }
  }

  async #answers(from: string, to: string, signal: AbortSignal): Promise<boolean> {
    const deadline = this.#clock.monotonic() + silenceMs;
    while (!signal.aborted && this.#clock.monotonic() < deadline) {
      if (await this.#probe(from, to)) return true;
      await this.#clock.sleep(retryMs, signal);
    }
    return false;
  }
}
