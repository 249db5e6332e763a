import type { AccessRegistry } from '@muster/core/interfaces/access';
import type { Identity, MachineRole } from '@muster/core/model/access';
import type { JoiningMachine } from '@muster/protocol/bodies';
import { serverUrl } from '@muster/trust/names';

/** The services that the API needs in a cluster that `musterctl init` has made. */
export interface ClusterAuthServices {
  /** The role of this machine. */
  readonly role: MachineRole;
  readonly registry: AccessRegistry;
  readonly hooks?: EtcdAccessHooks;
  /** Returns the ids of the current servers. If null or absent, all server certificates count. */
  readonly listedServers?: () => readonly string[] | null;
  /** The port on which all servers have their API. Default: 7450. */
  readonly port?: number;
}

interface EtcdClient {
  readonly id: string;
  readonly role: MachineRole;
  readonly address: string | null;
  /** The `CN` of the machine's certificate for etcd. */
  readonly etcdUser: string;
}

type Details = Readonly<Record<string, unknown>>;

/** Why certificates are revoked. `replaced` means that the machine joins again with a new key. */
export type RevocationCause = 'revoked' | 'forgotten' | 'replaced';

/** Grants and revokes a machine's access to etcd. Both calls are idempotent. */
export interface EtcdAccessHooks {
  /**
   * Called when the token and the machine-id have been checked, before anything is stored. An error
   * refuses the machine.
   * @returns the `details` of the answer
   */
  admit(
    machine: JoiningMachine & EtcdClient & { readonly details: Details },
    signal: AbortSignal,
  ): Promise<Details>;
  revoke(machine: EtcdClient, why: RevocationCause): Promise<void>;
}

/** Returns the API URLs of the servers, without those from before a restore, whose data differs. */
export function serverApiUrls(holders: Iterable<Identity>, access: ClusterAuthServices): string[] {
  const listed = access.listedServers?.() ?? null;
  const urls = [...holders].flatMap(({ name, role, address, revoked }) => {
    const isServer = role === 'server' && revoked === undefined && (listed?.includes(name) ?? true);
    return isServer && address !== null ? serverUrl(address, access.port) : [];
  });
  return [...new Set(urls)].sort();
}

export const serversOnlyMessage =
  'this machine is a worker, and only servers do this: run it on a server, or use "musterctl login"';
