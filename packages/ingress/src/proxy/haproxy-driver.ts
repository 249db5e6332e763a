import type { Revision } from '@muster/core/model/unit';
import type { HaproxyCommand, HaproxyRuntimeState, SessionSelection } from '../haproxy/commands.ts';
import type { WorkerCounters } from '../haproxy/counters.ts';
import type { BackendServer, BackendTables } from '../haproxy/tables.ts';
import type { StaticProxyConfig } from '../haproxy/config-file.ts';

export interface RefusedCredential {
  readonly credential: string;
  readonly message: string;
  /** The revision that passed the check but made a reload fail. It is not tried again. */
  readonly failedRevision?: Revision;
}

/** HAProxy's configuration, and the state for the next musterd. A reload prefers `trial`. */
export interface PersistedProxyState {
  readonly structure: StaticProxyConfig;
  /** A new structure that has passed the check, but is not yet confirmed by a successful reload. */
  readonly trial: StaticProxyConfig | null;
  readonly tables: BackendTables;
  /** Servers that have left the tables, and may still have open requests. */
  readonly draining: readonly BackendServer[];
  /** The etcd revision up to which routes and credentials are loaded, as in `ProxyReport`. */
  readonly revision: Revision;
  readonly refused: readonly RefusedCredential[];
}

/** The operations on a machine's HAProxy and its files. Their errors are shown to users. */
export interface HaproxyDriver {
  /** Reads the configuration file. Returns null if there is none that musterd has written. */
  load(): Promise<PersistedProxyState | null>;
  /** Replaces the configuration file atomically. */
  save(stored: PersistedProxyState): Promise<void>;
  /** Lists the names of the certificate files on disk. */
  certificates(): Promise<ReadonlySet<string>>;
  addCertificate(file: string, value: Uint8Array): Promise<void>;
  /** Removes the certificate files that this structure does not use. */
  prune(structure: StaticProxyConfig): Promise<void>;
  removeAll(): Promise<void>;
  /** Returns why HAProxy refuses the structure, or null. */
  check(structure: StaticProxyConfig, signal: AbortSignal): Promise<string | null>;
  /** Reloads HAProxy and waits for the outcome. Returns an error message, or null on success. */
  reload(signal: AbortSignal): Promise<string | null>;
  /** Returns HAProxy's state, or null if it is not listening. Throws if HAProxy hangs. */
  inspect(): Promise<HaproxyRuntimeState | null>;
  /** Sends admin commands. It does not throw if HAProxy rejects one, so check with `inspect`. */
  send(commands: readonly HaproxyCommand[]): Promise<void>;
  /** Returns each address, as `IP:PORT`, to which any HAProxy worker has a connection. */
  connections(): Promise<ReadonlySet<string>>;
  /** Ends these requests and tunnels in all workers, and returns whether there were any. */
  endSessions?(selection: SessionSelection): Promise<boolean>;
  /** Reads the counters of the newest worker, and of those that `reload` has replaced. */
  counters?(): Promise<WorkerCounters[]>;
}
