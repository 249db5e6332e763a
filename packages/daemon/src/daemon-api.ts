import { formatListenAddress } from '@muster/api/listen/listen-address';
import type { InheritedSocket } from '@muster/api/listen/listener';
import { createApiServer } from '@muster/api/server';
import type { ApiServer, ApiServerOptions } from '@muster/api/server';
import { fetchServerTime } from '@muster/client/server-time';
import type { ControlContext } from '@muster/control/common/context';
import { createPeers } from '@muster/control/common/peers';
import type { Peers, TlsMaterial } from '@muster/control/common/peers';
import { collectCopyTraffic } from '@muster/control/use/collect-traffic';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ClockAndLog } from '@muster/core/runtime/log';
import type { Config } from '@muster/host/config/config-model';
import { readApiTls } from '@muster/host/config/tls-files';
import { advertisedApiUrl } from '@muster/host/machine/advertised-url';
import { isDiskFullError } from '@muster/host/state-files/disk-full';

interface DaemonApiOptions extends Omit<ApiServerOptions, 'peers'> {
  readonly inherited: readonly InheritedSocket[];
  /** The path of the socket for the group `muster-read`. */
  readonly readSocket: string;
}

/** The API server. It uses the same certificates to serve requests and to call other machines. */
export class DaemonApi {
  readonly #options: DaemonApiOptions;
  /** Returns a client for another machine, with this machine's current certificates. */
  readonly peers: Peers;
  /** The likely cause of an etcd outage, for error responses. Null if none is known. */
  outageReason: string | null = null;
  /** Says why the servers' firewall may keep this machine from etcd. Other causes come first. */
  lockout: string | null = null;
  /** The addresses on which the server listens. `listen` sets them. */
  bound: readonly string[] = [];
  /** Whether `listen` has skipped unix sockets because their file system was full. */
  lacksSockets = false;
  readonly server: ApiServer;
  /** The parts of musterd for calls of the control plane that come from no request. */
  readonly control: ControlContext & ClockAndLog;
  #tls: TlsMaterial | null = null;

  constructor(options: DaemonApiOptions) {
    this.#options = options;
    this.peers = (machine, apiUrl) => createPeers(this.#tls, options.access)(machine, apiUrl);
    const outageReason = (): string | null => this.outageReason ?? this.lockout;
    this.control = { ...options, peers: this.peers };
    this.server = createApiServer({ ...options, peers: this.peers, outageReason });
  }

  /**
   * Reads the certificates and listens on the configured addresses. If this fails, the old
   * listeners stay.
   * @param address - the address of this machine, for the URL
   * @returns the URL for other machines; null if they cannot reach this API
   */
  async listen(config: Config['api'], address: string | null): Promise<string | null> {
    const tls = config.tls === null ? null : await readApiTls(config.tls);
    const options = { tls, insecure: config.insecure, inherited: this.#options.inherited };
    const readSocket = { path: this.#options.readSocket, group: 'muster-read' };
    const all = config.listen.map(formatListenAddress);
    const tcp = config.listen.filter(({ type }) => type === 'tcp').map(formatListenAddress);
    // Creating a unix socket fails on a full disk. musterd must run its units anyway.
    const complete = await this.server.listen(all, { ...options, readSocket }).catch(nullIfNoRoom);
    this.bound =
      complete ??
      (await this.server.listen(all, options).catch(nullIfNoRoom)) ??
      (await this.server.listen(tcp, options));
    this.lacksSockets = complete === null;
    this.#tls = tls;
    return this.urlAt(address);
  }

  /** Returns the URL at which other machines would reach the API at `address`, or null if none. */
  urlAt(address: string | null): string | null {
    return advertisedApiUrl(this.bound, address, this.#tls !== null);
  }

  readonly copyTraffic = (snapshot: ClusterSnapshot, signal: AbortSignal) =>
    collectCopyTraffic(snapshot, this.control, signal);

  /** Uses a new connection, because a firewall lets the kept ones of `peers` pass. */
  readonly probeApi = async (url: string, signal: AbortSignal): Promise<boolean> => {
    // A machine publishes its own URL, and must not choose what this one requests.
    if (!/^https?:/.test(url) || !URL.canParse(url)) return false;
    const options = { signal, ...(this.#tls !== null && { tls: this.#tls }) };
    return (await fetchServerTime(new URL(url).origin, options)) !== null;
  };
}

function nullIfNoRoom(error: unknown): null {
  if (error instanceof Error && isDiskFullError(error.cause)) return null;
  throw error;
}
