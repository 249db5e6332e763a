import type { Revision } from '@muster/core';
import type { ProxyCommand, RunningProxy } from '../haproxy/commands.ts';
import type { ProxyServer, ProxyTables } from '../haproxy/tables.ts';
import type { ProxyStructure } from '../haproxy/config-file.ts';

export interface Refusal {
  readonly credential: string;
  readonly message: string;
  /** This revision has passed the check and made a reload fail, so it is not tried again. */
  readonly failedRevision?: Revision;
}

/** HAProxy's file, with what the next musterd has to know. A reload reads `trial ?? structure`, and `tables`. */
export interface StoredProxy {
  readonly structure: ProxyStructure;
  /** It has passed the check, and a reload has to show whether HAProxy runs with it. */
  readonly trial: ProxyStructure | null;
  readonly tables: ProxyTables;
  /** Servers that have left the tables, and may still have requests. */
  readonly draining: readonly ProxyServer[];
  /** As in `ProxyReport`. */
  readonly revision: Revision;
  readonly refused: readonly Refusal[];
}

/** All that the proxy's keeper does on its machine. A method that fails throws a sentence for the user. */
export interface ProxyHost {
  /** null: there is no file that musterd has written. */
  load(): Promise<StoredProxy | null>;
  /** Replaces the file in one step. */
  save(stored: StoredProxy): Promise<void>;
  /** Lists the keys on the disk, by `certificateFile`. */
  certificates(): Promise<ReadonlySet<string>>;
  addCertificate(file: string, value: Uint8Array): Promise<void>;
  /** Removes the keys that this structure does not use. */
  prune(structure: ProxyStructure): Promise<void>;
  removeAll(): Promise<void>;
  /** Returns why HAProxy refuses the structure, or null. */
  check(structure: ProxyStructure, signal: AbortSignal): Promise<string | null>;
  /** Has HAProxy read the file, and waits for the outcome. Returns why the old worker goes on, or null. */
  reload(signal: AbortSignal): Promise<string | null>;
  /** null: HAProxy does not listen. It throws if HAProxy hangs. */
  inspect(): Promise<RunningProxy | null>;
  /** A command that HAProxy refuses is no error: `inspect` shows the effect. */
  send(commands: readonly ProxyCommand[]): Promise<void>;
  /** Returns the `serverName` of each address to which any worker has a connection. */
  connections(): Promise<ReadonlySet<string>>;
}
